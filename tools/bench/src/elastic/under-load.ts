/** Runs an event on three nodes, under a load that checks its own reads and writes. */
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { DocumentLoad, type LoadOptions } from '../load/document-load.ts';
import type { Phase } from '../load/load.ts';

export interface EventOptions extends LoadOptions {
  /** The length of each phase that does not end by itself. */
  readonly phaseSeconds: number;
  /** A new folder, which the caller removes. */
  readonly data: string;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

export interface Checked {
  /** See {@link DocumentLoad}. */
  readonly staleReads: number;
  readonly sloppyMisses: number;
  /** Keys that have less than was acknowledged at the end. */
  readonly lost: number;
}

export interface Loaded {
  readonly cluster: LocalCluster;
  /** Its values are stored. The event starts it. */
  readonly load: DocumentLoad;
  /** Waits for `phaseSeconds`, and ends the phase. The last phase stops the load first, so that it counts every call. */
  readonly phase: (name: string, options?: { readonly isLast: boolean }) => Promise<Phase>;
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
  const load = new DocumentLoad(client.keyspace<Uint8Array>('default'), options);
  const phase: Loaded['phase'] = async (name, { isLast } = { isLast: false }) => {
    say(name);
    await delay(phaseSeconds * 1000, undefined, { signal });
    if (isLast) await load.stop();
    return load.endPhase();
  };
  say(`writing ${values} values`);
  await load.fill();
  const phases = await event({ cluster, load, phase }).finally(() => load.stop());
  say('reading everything back');
  const lost = await load.countLost();
  return { ...phases, staleReads: load.staleReads, sloppyMisses: load.sloppyMisses, lost };
}
