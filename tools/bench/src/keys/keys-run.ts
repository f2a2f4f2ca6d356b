/** Kills a node of many keys, and measures its start and the build of its hash trees. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { connect, type Keyspace } from '@kv/client-sdk';
import { LocalCluster, type LocalNode } from '@kv/local-cluster';
import type { Speed } from '../cluster/run/job.ts';
import { speedOf } from '../cluster/run/measure.ts';
import { UsageError } from '../command-line.ts';
import { readMainThreadTimeUs, readMemory } from '../measurement/process-io.ts';
import { Random } from '../measurement/random.ts';
import { keyOf, loadKeys } from './load-keys.ts';

/** `idle`: the node gets no requests during the build. `busy`: callers get keys as fast as they can. */
export const buildKinds = ['idle', 'busy'] as const;
export const callers = 32;

export interface KeysRequest {
  readonly keys: number;
  readonly memoryBudgetMib: number;
  readonly builds: readonly (typeof buildKinds)[number][];
  /** How long gets are measured after a busy build. */
  readonly seconds: number;
  /** The main script of the node. Default: that of this workspace. */
  readonly program: string | undefined;
}

/** Times count from the start of the new process. */
export interface Build {
  readonly servingSeconds: number;
  readonly builtSeconds: number;
  readonly mainThreadSeconds: number;
  readonly minorCollectionSeconds: number;
  /** The largest resident set that was seen. */
  readonly memoryBytes: number;
}

export interface Builds {
  idle?: Build;
  busy?: Build & { readonly getsDuring: Speed; readonly getsAfter: Speed };
}

const pollMs = 1000;
/** Those of the keyspace `default` in a new local cluster. */
const [keyspaceId, partitions] = [1, 256];

/** @param folder is empty, or an earlier run has loaded it with as many keys */
export async function runKeys(
  request: KeysRequest,
  folder: string,
  say: (text: string) => void,
  signal: AbortSignal,
): Promise<Builds> {
  const { keys, program, builds, seconds } = request;
  const environment = { KV_MEMORY_BUDGET: String(request.memoryBudgetMib) };
  const start = (): Promise<LocalCluster> =>
    LocalCluster.start({ nodes: 1, port: 'free', data: folder, environment, signal, ...(program && { program }) });
  const note = join(folder, 'loaded-keys');
  if (readdirSync(folder).length === 0) {
    await writeFirstPair(start);
    await loadKeys({ folder: join(folder, 'node-1'), keyspaceId, partitions, keys }, say, signal);
    writeFileSync(note, String(keys));
  }
  if (!existsSync(note)) throw new UsageError(`${folder} is not empty, and this suite has not loaded it`);
  const loaded = Number(readFileSync(note, 'utf8'));
  if (loaded !== keys) throw new UsageError(`${folder} has ${loaded} keys, not ${keys}`);

  await using cluster = await start();
  const node = cluster.node(1);
  const found: Builds = {};
  if (builds.includes('idle')) {
    say('building the hash trees');
    found.idle = await untilBuilt(node, await crash(node), keys, signal);
  }
  if (builds.includes('busy')) {
    say(`building the hash trees beside ${callers} callers`);
    const started = await crash(node);
    await using client = await open(node);
    const keyspace = client.keyspace('default');
    const built = untilBuilt(node, started, keys, signal);
    const getsDuring = await getUntil(keyspace, keys, built);
    const getsAfter = await getUntil(keyspace, keys, setTimeout(1000 * seconds, undefined, { signal }));
    found.busy = { ...(await built), getsDuring, getsAfter };
  }
  return found;
}

const open = ({ address }: LocalNode): ReturnType<typeof connect> => connect(`kv://${address}?timeout=60s`);

async function writeFirstPair(start: () => Promise<LocalCluster>): Promise<void> {
  await using cluster = await start();
  await cluster.waitReady();
  await using client = await open(cluster.node(1));
  await client.keyspace('default').set(keyOf(0), Buffer.from(keyOf(0)));
}

interface Started {
  readonly at: number;
  readonly servingSeconds: number;
}

async function crash(node: LocalNode): Promise<Started> {
  await node.ready;
  node.kill('SIGKILL');
  await node.exited;
  const at = performance.now();
  await node.restart();
  return { at, servingSeconds: (performance.now() - at) / 1000 };
}

/** A node estimates the number of its keys from the trees that are complete. The last tree makes the estimate exact. */
async function untilBuilt(node: LocalNode, started: Started, keys: number, signal: AbortSignal): Promise<Build> {
  for (let memoryBytes = 0; ; await setTimeout(pollMs, undefined, { signal })) {
    const metrics = await (await fetch(`http://${node.address}/metrics`, { signal })).text();
    const read = (series: string): number => Number(new RegExp(`^${series} (.+)$`, 'm').exec(metrics)?.[1] ?? 0);
    memoryBytes = Math.max(memoryBytes, readMemory(node.pid) ?? 0);
    if (read('kv_keyspace_estimated_keys{keyspace="default"}') !== keys) continue;
    return {
      servingSeconds: started.servingSeconds,
      builtSeconds: (performance.now() - started.at) / 1000,
      mainThreadSeconds: (readMainThreadTimeUs(node.pid) ?? Number.NaN) / 1e6,
      minorCollectionSeconds: read('nodejs_gc_duration_seconds_sum{kind="minor"}'),
      memoryBytes,
    };
  }
}

/** Gets random keys, and checks their values. */
function getUntil(keyspace: Keyspace, keys: number, end: Promise<unknown>): Promise<Speed> {
  const random = new Random(keys + Math.floor(performance.now()));
  return speedOf(async (latency) => {
    const run = { isOver: false, done: 0 };
    const call = async (): Promise<void> => {
      for (; !run.isOver; run.done += 1) {
        const [key, began] = [keyOf(random.below(keys)), performance.now()];
        const value = await keyspace.get(key);
        latency.record((performance.now() - began) * 1e6);
        if (!(value instanceof Uint8Array) || !Buffer.from(key).equals(value)) throw new Error(`${key} is wrong`);
      }
    };
    await Promise.all([end.finally(() => (run.isOver = true)), ...Array.from({ length: callers }, call)]);
    return run.done;
  });
}
