/** Runs an event on three nodes, under a load that checks its own reads and writes. */
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { ElasticLoad, type LoadOptions, type Phase } from './elastic-load.ts';

export interface EventOptions extends LoadOptions {
  /** The length of each phase that does not end by itself. */
  readonly phaseSeconds: number;
  /** A new folder, which the caller removes. */
  readonly data: string;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

export interface Checked {
  /** See {@link ElasticLoad}. */
  readonly staleReads: number;
  readonly sloppyMisses: number;
  /** Keys that have less than was acknowledged at the end. */
  readonly lost: number;
}

export interface Loaded {
  readonly cluster: LocalCluster;
  /** Its values are stored. The event starts it. */
  readonly load: ElasticLoad;
  /** Waits for `phaseSeconds`, and ends the phase. */
  readonly phase: (name: string) => Promise<Phase>;
}

export function startNodes({ data, signal }: EventOptions): Promise<LocalCluster> {
  const environment = { KV_MEMORY_BUDGET: String(usualMemoryBudgetMib) };
  return LocalCluster.start({ nodes: 3, port: 'free', data, environment, signal });
}

export async function underLoad<Phases>(
  options: EventOptions,
  event: (loaded: Loaded) => Promise<Phases>,
): Promise<Phases & Checked> {
  const { values, phaseSeconds, say, signal } = options;
  await using cluster = await startNodes(options);
  await cluster.waitReady();
  await using client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
  const load = new ElasticLoad(client.keyspace<Uint8Array>('default'), options);
  const phase = async (name: string): Promise<Phase> => {
    say(name);
    await delay(phaseSeconds * 1000, undefined, { signal });
    return load.endPhase();
  };
  say(`writing ${values} values`);
  await load.fill();
  const phases = await event({ cluster, load, phase }).finally(() => load.stop());
  say('reading everything back');
  const lost = await load.countLost();
  return { ...phases, staleReads: load.staleReads, sloppyMisses: load.sloppyMisses, lost };
}
