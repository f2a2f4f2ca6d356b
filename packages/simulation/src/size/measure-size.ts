/**
 * Measures a cluster of a given size: its idle traffic, the time to detect a dead member, and the time to agree on a
 * change. The members use the production options.
 */
import type { TopologyChangeResult, TopologyConfig } from '@kv/cluster-node';
import { noCodec } from '@kv/lsm-storage/core';
import { encodeTopologyRecord } from '@kv/wire';
import { drawUuid } from '../cluster/draw-uuid.ts';
import { frameIn } from '../cluster/greeted-frame.ts';
import { addressOfNode, nameOf } from '../cluster/simulated-cluster.ts';
import { SimulatedNode } from '../cluster/simulated-node.ts';
import { totalPowerLoss } from '../world/disk/crash.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import { World } from '../world/world.ts';

export interface SizeFigures {
  readonly members: number;
  /** The size of the topology as each member stores it. */
  readonly topologyBytes: number;
  /** The messages and bytes that one member sends per second in an idle cluster. */
  readonly messages: number;
  readonly bytes: number;
  /** The time from the creation of a keyspace until every member uses it. */
  readonly agreedMs: number;
  /** The time from the death of a member until every other one considers it down. */
  readonly noticedMs: number;
}

/** The default of `kv init`. */
const partitions = 256;
const settleMs = 10_000;
const quietMs = 20_000;
const stepMs = 250;
const limitMs = 120_000;

export async function measureSize(members: number): Promise<SizeFigures> {
  const world = new World({ seed: `size ${members}` });
  const random = new SeededRandom(`size ${members}`);
  const names = Array.from({ length: members }, (_, index) => nameOf(index + 1));
  const topology: TopologyConfig = {
    clusterId: drawUuid(random),
    partitions,
    members: names.map((name) => ({ id: drawUuid(random), name, address: addressOfNode(name) })),
    keyspaces: [{ id: 1, name: 'default', replicas: Math.min(3, members) }],
  };
  const nodes = topology.members.map((member) => nodeOf(world, topology, member));
  for (const node of nodes) node.start(true);
  const [first] = nodes as [SimulatedNode];
  await until(world, () => nodes.every(({ ready }) => ready));
  await world.run(settleMs);

  const sent = { isCounted: true, messages: 0, bytes: 0 };
  world.network.onSend((_, __, packed) => {
    if (!sent.isCounted) return;
    sent.messages += 1;
    sent.bytes += frameIn(packed).length;
  });
  await world.run(quietMs);
  sent.isCounted = false;
  const perSecond = (count: number): number => count / members / (quietMs / 1000);

  const agreedMs = await agreement(world, first);
  const noticedMs = await notice(world, nodes);
  const state = first.node?.topology.state;
  const topologyBytes = state === undefined ? 0 : encodeTopologyRecord(state).length;
  return {
    members,
    topologyBytes,
    messages: perSecond(sent.messages),
    bytes: perSecond(sent.bytes),
    agreedMs,
    noticedMs,
  };
}

function nodeOf(world: World, topology: TopologyConfig, { id, name, address }: TopologyConfig['members'][number]) {
  return new SimulatedNode(world, world.machine(name, { disk: { stallChance: 0 } }), {
    ...{ topology, nodeId: id, address, options: {}, codec: noCodec, jobWaitMs: 1, replacements: {} },
    ended: (_, what, error) => {
      throw new Error(`${name} ${what}`, { cause: error });
    },
  });
}

async function agreement(world: World, { node }: SimulatedNode): Promise<number> {
  const begunAt = world.now;
  let result: TopologyChangeResult | undefined;
  const change = { kind: 'create', name: 'another', settings: {} } as const;
  node?.changeKeyspace({ change, timeoutMs: limitMs }, (told) => (result = told));
  await world.run(limitMs, () => result !== undefined);
  if (result?.outcome === 'changed' && result.behind.length === 0) return world.now - begunAt;
  throw new Error(`the members did not agree: ${result?.outcome}`);
}

async function notice(world: World, nodes: readonly SimulatedNode[]): Promise<number> {
  const diedAt = world.now;
  const last = nodes.at(-1);
  last?.crash(totalPowerLoss);
  let unaware = nodes.slice(0, -1);
  const isAware = ({ node }: SimulatedNode): boolean => node?.status().members.at(-1)?.state === 'down';
  await until(world, () => (unaware = unaware.filter((node) => !isAware(node))).length === 0);
  return world.now - diedAt;
}

async function until(world: World, isSo: () => boolean): Promise<void> {
  for (let waitedMs = 0; waitedMs < limitMs; waitedMs += stepMs) {
    await world.run(stepMs);
    if (isSo()) return;
  }
  throw new Error(`it took longer than ${limitMs / 1000} virtual seconds`);
}
