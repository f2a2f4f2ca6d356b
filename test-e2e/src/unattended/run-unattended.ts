/**
 * A cluster that nobody looks after: the load rises, a node is killed for good, a disk hangs, bits flip, and the load
 * falls. The run only causes these faults and reads the status. The cluster and `kv scale` do everything else.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { DocumentLoad, type Phase } from '@kv/bench';
import { connect } from '@kv/client-sdk';
import { askNode } from '@kv/local-cluster';
import { Servers, type ServersOptions } from './servers.ts';

export interface Unattended {
  /** The calls of the SDK during each step. */
  readonly phases: Readonly<Record<string, Phase>>;
  /** See {@link DocumentLoad}. */
  readonly staleReads: number;
  readonly sloppyMisses: number;
  /** Keys that have less than was acknowledged at the end. */
  readonly lost: number;
}

/** The part of `GET /v1/cluster/status` that the run reads. */
interface Status {
  readonly members: readonly {
    readonly name: string;
    readonly address: string;
    readonly state: string;
    readonly change?: string;
  }[];
  readonly canLose: { readonly availability: number };
  readonly lostRanges: number;
  readonly counters: { readonly rangesHealed: number };
  readonly scaling: object;
  readonly healing?: object;
}

const environment = {
  KV_AUTOSCALE: '3..4',
  KV_AUTOSCALE_OPERATIONS: '4',
  KV_AUTOSCALE_OUT_AFTER: '10s',
  KV_AUTOSCALE_IN_AFTER: '15s',
  KV_HEAL_AFTER: '45s',
  KV_SCRUB_INTERVAL: '30s',
  KV_MEMORY_BUDGET: '16',
};
/** Operations a second. The high load needs four members, and the low one leaves room with three. */
const [low, high] = [3, 15];
/** Enough to fill several memtables, so that there are files to damage. */
const data = { values: 600, valueBytes: 10_000 };
const stepTimeoutMs = 300_000;

export async function runUnattended(
  options: Omit<ServersOptions, 'environment'> & { readonly signal: AbortSignal },
): Promise<Unattended> {
  const { say, signal } = options;
  await using servers = new Servers({ ...options, environment });
  const nodes = await servers.start();
  const { credentials } = servers;
  // Only `node-1` dies, and only the disk of `node-2` hangs, so `node-3` can always be asked.
  const ask = <Answer>(path: string, address = nodes[2] ?? '') =>
    askNode<Answer>(address, path, { credentials, timeoutMs: 10_000 });

  const until = async (what: string, isSo: (status: Status) => boolean | Promise<boolean>): Promise<void> => {
    let status: Status | undefined;
    for (
      const deadline = performance.now() + stepTimeoutMs;
      performance.now() < deadline;
      await delay(1000, undefined, { signal })
    ) {
      status = await ask<Status>('/v1/cluster/status');
      if (status !== undefined && (await isSo(status))) return say(what);
    }
    const { members, scaling, healing } = status ?? {};
    const details = [JSON.stringify({ members, scaling, healing }), ...servers.warnings()];
    throw new Error([`this did not happen in time: ${what}`, ...details].join('\n'));
  };
  const isWhole =
    (size: number) =>
    async ({ members, canLose }: Status) =>
      members.length === size &&
      members.every(({ state, change }) => state === 'alive' && change === undefined) &&
      canLose.availability >= 1 &&
      servers.running.length === size &&
      (await ask<{ state: string }>('/v1/cluster/plan'))?.state === 'still';

  await until('three members serve', isWhole(3));
  await using client = await connect({ nodes, tls: credentials });
  const load = new DocumentLoad(client.keyspace<Uint8Array>('default'), { ...data, perSecond: low });
  await load.fill();
  const phases: Record<string, Phase> = {};
  const phase = async (name: string, perSecond: number, run: () => Promise<void>): Promise<void> => {
    say(name);
    load.start(perSecond);
    await run().finally(() => load.stop());
    phases[name] = load.endPhase();
  };

  await phase('the load rises', high, () => until('four members serve', isWhole(4)));
  await phase('node-1 is killed for good', high, async () => {
    servers.kill('node-1');
    await until('node-1 is removed', ({ members }) => members.every(({ name }) => name !== 'node-1'));
    await until('four members have all copies again', isWhole(4));
  });
  await phase('the disk of node-2 hangs', high, async () => {
    servers.hangDisk('node-2');
    await until('node-2 counts as down', ({ members }) =>
      members.some(({ name, state }) => name === 'node-2' && state === 'down'),
    );
    servers.resumeDisk('node-2');
    await until('node-2 is back', isWhole(4));
  });
  await phase('bits flip on node-3', high, async () => {
    say(`${servers.flipBits('node-3')} is damaged`);
    await until(
      'node-3 has repaired the damage',
      ({ counters, lostRanges }) => counters.rangesHealed > 0 && lostRanges === 0,
    );
  });
  await phase('the load falls', low, () => until('three members serve, and the other servers are stopped', isWhole(3)));
  return { phases, staleReads: load.staleReads, sloppyMisses: load.sloppyMisses, lost: await load.countLost() };
}
