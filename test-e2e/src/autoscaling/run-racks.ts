/**
 * `kv scale` takes a cluster in three racks from three nodes to six and back, beside a load and `kv backup --follow`. Then
 * the backup replaces the keyspace.
 */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { DocumentLoad, type Phase } from '@kv/bench';
import { connect } from '@kv/client-sdk';
import { askNode } from '@kv/local-cluster';
import { followBackup } from '../backup-follower.ts';
import { kvScript, runInShell } from '../bundled-command.ts';
import { Servers, type ServersOptions } from '../unattended/servers.ts';

export interface ScaledRacks {
  /** The calls of the SDK, and the racks of the nodes at the end. */
  readonly growing: Phase & { readonly racks: string };
  readonly shrinking: Phase & { readonly racks: string };
  /** See {@link DocumentLoad}. */
  readonly staleReads: number;
  /** Keys that have less than was acknowledged: at the end, and after the restore. */
  readonly lost: number;
  readonly lostInBackup: number;
  /** True if the restore has removed a key that was written after its moment. */
  readonly isReplaced: boolean;
}

interface Status {
  readonly members: readonly { readonly state: string; readonly rack?: string; readonly change?: string }[];
  readonly scaling: object;
}

const environment = {
  KV_AUTOSCALE: '3..6',
  KV_AUTOSCALE_OPERATIONS: '8',
  // Other programs on this machine must not decide the size.
  KV_AUTOSCALE_CPU: '99',
  KV_AUTOSCALE_DISK: '99',
  KV_AUTOSCALE_OUT_AFTER: '10s',
  KV_AUTOSCALE_IN_AFTER: '15s',
  KV_MEMORY_BUDGET: '16',
};
/** Operations a second. */
const [low, high] = [6, 45];
const data = { values: 600, valueBytes: 10_000 };
const stepTimeoutMs = 600_000;

export async function runRacks(
  options: Pick<ServersOptions, 'folder' | 'ports' | 'say'> & { readonly signal: AbortSignal },
): Promise<ScaledRacks> {
  const { folder, say, signal } = options;
  await using servers = new Servers({ ...options, environment, racks: ['a', 'b', 'c'] });
  const nodes = await servers.start();
  const { credentials } = servers;
  // `kv scale` never removes a founder.
  const ask = <Answer>(path: string) => askNode<Answer>(nodes[0] ?? '', path, { credentials, timeoutMs: 10_000 });

  /** @returns the racks of the nodes */
  const reach = async (size: number): Promise<string> => {
    let status: Status | undefined;
    for (const deadline = performance.now() + stepTimeoutMs; performance.now() < deadline;) {
      await delay(1000, undefined, { signal });
      status = await ask<Status>('/v1/cluster/status');
      const { members = [] } = status ?? {};
      const serve = members.every(({ state, change }) => state === 'alive' && change === undefined);
      if (!serve || members.length !== size || servers.running.length !== size) continue;
      if ((await ask<{ state: string }>('/v1/cluster/plan'))?.state !== 'still') continue;
      say(`${size} nodes serve`);
      return members
        .map(({ rack }) => rack)
        .sort()
        .join('');
    }
    const details = JSON.stringify({ members: status?.members, scaling: status?.scaling });
    throw new Error([`the cluster did not reach ${size} nodes in time`, details, ...servers.warnings()].join('\n'));
  };

  await reach(3);
  await using client = await connect({ nodes, tls: credentials });
  const keyspace = client.keyspace<Uint8Array>('default');
  const load = new DocumentLoad(keyspace, { ...data, perSecond: low });
  await load.fill();
  const ca = ['--ca', join(folder, 'kv-cluster')];
  await using follower = await followBackup(kvScript, join(folder, 'backups'), process.env, ca);
  const phase = async (perSecond: number, size: number): Promise<ScaledRacks['growing']> => {
    say(`${perSecond} operations a second`);
    load.start(perSecond);
    const racks = await reach(size).finally(() => load.stop());
    return { ...load.endPhase(), racks };
  };
  const growing = await phase(high, 6);
  const shrinking = await phase(low, 3);
  const lost = await load.countLost();

  const moment = new Date();
  await follower.copiedUntil(moment);
  await follower.stop();
  await keyspace.set('later', Uint8Array.of(1));
  say(await runInShell(`kv restore --from backups --keyspace default --at ${moment.toISOString()} --yes`, folder));
  const lostInBackup = await load.countLost();
  return {
    growing,
    shrinking,
    staleReads: load.staleReads,
    lost,
    lostInBackup,
    isReplaced: !(await keyspace.has('later')),
  };
}
