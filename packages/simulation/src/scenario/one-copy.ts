/**
 * Some seeds of the bank and the shop begin with one replica of each key, nearly all on one node. That node makes an atomic change in
 * one write, and the other nodes use intents. In half of these seeds the keyspace later grows to three replicas.
 */
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { OneCopy } from '../options/cluster-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import { drawOptions, type ScenarioOptions } from './options.ts';
import { oneCopyShareOf, type PlantedBug } from './planted-bug.ts';
import type { ScenarioName } from './scenarios.ts';

const againAfterMs = 1000;
const timeoutMs = 2500;

/** Draws the options of a seed. In some seeds, keys have only one replica. */
export function drawCopies(ofSeed: SeededRandom, scenario: ScenarioName, bug: PlantedBug | undefined): ScenarioOptions {
  const drawn = drawOptions(ofSeed.fork('options'), scenario);
  const options = { ...drawn, cluster: { ...drawn.cluster, forgetsRounds: ofSeed.fork('rounds').chance(0.5) } };
  const random = ofSeed.fork('one-copy');
  if (!random.chance(oneCopyShareOf(scenario, bug))) return options;
  const oneCopy = random.chance(0.5) ? { growsAfterShare: random.between(0.1, 0.6) } : {};
  const keyspaces = options.keyspaces.map((keyspace) => ({ ...keyspace, replicas: 1 }));
  return { ...options, keyspaces, cluster: { ...options.cluster, nodes: 3, partitions: 16, oneCopy } };
}

/** Asks for three replicas of the keyspace, again and again, until the keyspace has them or the faults are over. */
export function growLater(
  { world, cluster }: { readonly world: World; readonly cluster: SimulatedCluster },
  name: string,
  oneCopy: OneCopy | undefined,
  durationMs: number,
): void {
  if (oneCopy?.growsAfterShare === undefined) return;
  const until = world.now + durationMs;
  const ask = (): void => {
    const node = [...cluster.nodes.values()].find(({ ready }) => ready)?.node;
    if (world.now >= until || node?.topology.keyspace(name)?.replicas === 3) return;
    node?.changeKeyspace({ change: { kind: 'alter', name, replicas: 3, settings: {} }, timeoutMs }, () => undefined);
    world.scheduler.after(againAfterMs, ask);
  };
  world.scheduler.after(oneCopy.growsAfterShare * durationMs, ask);
}
