/** A cluster in virtual time that keeps its changes, for tests of watchers. `start` replaces the cluster. */
import { setImmediate } from 'node:timers/promises';
import type { StorageEngine } from '@kv/lsm-storage/core';
import { decodeChangesCursor, keptJournalsRange } from '@kv/wire/internal';
import { expect } from 'vitest';
import type { ClusterNode } from '../node/cluster-node.ts';
import { defaultStrategies } from '../node/strategies.ts';
import { TestCluster, type TestClusterSettings } from './test-cluster.ts';
import type { TestMember } from './test-member.ts';
import { TestMirror } from './test-mirror.ts';

export let cluster: TestCluster;
export let a: TestMember;
export let b: TestMember;
export let c: TestMember;
/** The storage engines, in the order in which they were opened. */
export let engines: StorageEngine[];

export async function start({
  defaultKeyspace,
  strategies = defaultStrategies,
  ...settings
}: Partial<TestClusterSettings> = {}) {
  engines = [];
  const engine = (opened: StorageEngine) => (engines.push(opened), opened);
  cluster = await TestCluster.start({
    ...{ turn: () => setImmediate(), partitions: 8, ...settings },
    defaultKeyspace: { changesKeptMs: 3_600_000, sloppy: false, ...defaultKeyspace },
    strategies: { ...strategies, engine },
    // Repair would hide a missed entry.
    options: { repairIntervalMs: 3_600_000, ...settings.options },
  });
  [a, b, c] = cluster.members as [TestMember, TestMember, TestMember];
  await cluster.elapse(1000);
}

/** Settings that make watches use the brief cursors of a large cluster. */
export const asIfLarge: Partial<TestClusterSettings> = {
  strategies: { ...defaultStrategies, watches: (parts) => defaultStrategies.watches({ ...parts, exactMembers: 0 }) },
};
const nodeOf = ({ node }: TestMember) => node as ClusterNode;
export const mirrorAt = (at: TestMember, prefix = '') => new TestMirror(cluster, 'default', prefix).catchUp(at);
export const eventsOf = ({ seen }: TestMirror) => seen.filter((text) => !text.includes('='));
export const briefOf = ({ cursor }: TestMirror) => decodeChangesCursor(cursor as Uint8Array).brief;
export const keys = Array.from({ length: 20 }, (_, index) => `k${index}`);
export const putAll = (text: string) => Promise.all(keys.map((key) => cluster.put(a, key, text)));
export const allWith = (text: string) => keys.map((key) => `${key}=${text}`).sort();
export const nameOf = ({ id }: TestMember) => nodeOf(a).topology.member(id)?.name as string;
export const isStill = () => nodeOf(a).topology.state.elastic?.moving.length === 0;
/** The engine with which a founding member first started. */
export const engineOf = (member: TestMember) => engines[cluster.members.indexOf(member)] as StorageEngine;
/** Counts the records of other members' journals. */
export const keptAt = (member: TestMember, engine = engineOf(member)) =>
  [...engine.scanMeta(keptJournalsRange(1))].length;
export const expectReset = async (mirror: TestMirror, at = b) =>
  expect([eventsOf(await mirror.catchUp(at)), mirror.contents]).toEqual([['synced', 'reset', 'synced'], allWith('1')]);

export function keeperOf({ id }: TestMember): TestMember {
  const kept = nodeOf(a).topology.state.keepers?.find(({ former }) => former === id);
  return cluster.members.find((member) => member.id === kept?.keeper) as TestMember;
}

/** Waits until the feeds of disconnected clients have ended. */
export const stayAway = () => cluster.elapse(14_000);

/** Lets the nodes leave the cluster, and kills them. @param mirror keeps polling while they leave */
export async function leave(members: readonly TestMember[], mirror?: TestMirror) {
  for (const member of members) await cluster.changeMembers(a, { kind: 'leave', name: nameOf(member) });
  const haveLeft = () => members.every(({ id }) => nodeOf(a).topology.member(id) === undefined);
  while (mirror !== undefined && !haveLeft()) await mirror.poll(a);
  await cluster.elapseUntil(haveLeft);
  for (const member of members) await cluster.kill(member);
  await cluster.elapseUntil(() =>
    cluster.members.every(({ node }) => (node ?? nodeOf(a)).topology.epoch === nodeOf(a).topology.epoch),
  );
}

/** Kills a node, removes or replaces it, and waits until its replicas are refilled. `mirror` keeps polling until the removal. */
export async function remove(
  dead: TestMember,
  { mirror, isReplaced, acceptDataLoss }: { mirror?: TestMirror; isReplaced?: boolean; acceptDataLoss?: boolean } = {},
) {
  const name = nameOf(dead);
  if (dead.node !== undefined) await cluster.kill(dead);
  const living = cluster.members.filter(({ node }) => node !== undefined).map(nodeOf);
  const isDown = () => living.every((node) => node.status().members.some(({ state }) => state === 'down'));
  while (mirror !== undefined && !isDown()) await mirror.poll(a);
  await cluster.elapseUntil(isDown);
  if (isReplaced === true) await cluster.addMember({ instead: name });
  else
    expect(await cluster.changeMembers(a, { kind: 'remove', name, acceptDataLoss })).toHaveProperty(
      'outcome',
      'changed',
    );
  await cluster.elapseUntil(
    () => isStill() && living.every(({ topology }) => topology.epoch === nodeOf(a).topology.epoch),
  );
}

export async function restart(member: TestMember, restored = false) {
  await cluster.kill(member);
  await cluster.restart(member, { restored });
  await cluster.elapseUntil(() => member.node?.ready === true);
}
