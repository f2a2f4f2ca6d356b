/** A member of 0.7.0 would count a local level by the counts into which the cluster divides a plain number of replicas. */
// @module-tag thorough
import { setImmediate as turn } from 'node:timers/promises';
import { features } from '@kv/wire';
import { expect, it } from 'vitest';
import { TestCluster } from '../testing/test-cluster.ts';

it.each([2, 3])('%i members divide no keyspace for a new data centre while one runs 0.7.0', async (members) => {
  const cluster = await TestCluster.start({ turn, members, dataCentres: ['berlin', 'berlin', 'berlin'] });
  await cluster.elapseUntil(() => cluster.members.every(({ node }) => node!.ready));
  const first = cluster.members[0]!;
  const hello = cluster.members[1]!.node!.hello('node');
  first.node!.checkHello({ ...hello, features: hello.features & ~features.release8 });
  const { id } = await cluster.addMember({ dataCentre: 'paris' });
  const { node } = first;
  await cluster.elapseUntil(() => node!.topology.shareOf(id, node!.topology.keyspace('default')!).copies > 0);
  await cluster.changeKeyspace(first, { kind: 'create', name: 'new', settings: {} });
  expect(node!.topology.state.keyspaces).toHaveLength(2);
  expect(node!.topology.state.elastic?.spread).toEqual([]);
  await cluster.close();
});
