import { allocate, tokenOf } from '@kv/hash-ring';
import type { Topology } from '@kv/wire';
import { packQuorum } from '@kv/wire/internal';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import type { Place } from './placement.ts';
import { onRing } from './ring-placement.ts';
import { TopologyView } from './topology-view.ts';

const viewOf = (...given: Parameters<Place>) => new TopologyView(given[0], onRing(...given));

const clusterId = '11111111-1111-4111-8111-111111111111';

/** Builds a topology message as a node sends it: the owners of its ring are indices into the members, in the given order. */
function topologyOf(
  members: Topology['members'],
  replicas: number,
): { message: Topology; holders: (key: Uint8Array) => string[] } {
  const ring = allocate({ servers: members, partitions: 64, copies: replicas });
  const place = new Map(members.map(({ id }, index) => [id, index]));
  const owners = Array.from(ring.owners(), (index) => place.get(ring.servers[index]?.id ?? '') ?? -1);
  const keyspaces = [
    {
      id: 9,
      name: 'default',
      replicas,
      mode: 'eventual',
      conflict: 'last-write-wins',
      sloppy: true,
      readLevel: 'quorum',
      writeLevel: 'quorum',
      compressed: true,
      since: 1,
    } as const,
  ];
  return {
    message: {
      type: 'topology',
      epoch: 3,
      clusterId,
      partitions: 64,
      members,
      owners,
      keyspaces,
      nextKeyspaceId: 10,
      voters: [],
      changes: [],
    },
    holders: (key) => ring.preferenceList(tokenOf(key), replicas).map(({ id }) => addressOf(id)),
  };
}

const idOf = (index: number): string => `00000000-0000-4000-8000-${String(index).padStart(12, '0')}`;
const addressOf = (id: string): string => `10.0.0.${Number(id.slice(-12))}:7400`;

const members = fc
  .array(fc.record({ weight: fc.constantFrom(1, 2, 4), rack: fc.constantFrom('r1', 'r2', 'r3') }), {
    minLength: 1,
    maxLength: 8,
  })
  .chain((shapes) =>
    fc.shuffledSubarray(
      shapes.map((shape, index) => ({
        ...shape,
        id: idOf(index),
        name: `node-${index}`,
        address: addressOf(idOf(index)),
      })),
      { minLength: shapes.length },
    ),
  );

describe('the route of a request', () => {
  it('begins with the replicas of its key, in the order of the ring that the nodes use', async () => {
    const keys = fc.array(fc.uint8Array({ minLength: 1, maxLength: 20 }), { minLength: 1, maxLength: 20 });
    await fc.assert(
      fc.property(members, fc.integer({ min: 1, max: 5 }), keys, (all, asked, someKeys) => {
        const replicas = Math.min(asked, all.length);
        const { message, holders } = topologyOf(all, replicas);
        const view = viewOf(message, []);
        for (const key of someKeys) {
          const route = view.route('default', key, { name: 'r', number: undefined });
          expect(route.addresses.slice(0, replicas)).toEqual(holders(key));
          expect([...route.addresses].sort()).toEqual(all.map(({ address }) => address).sort());
        }
      }),
      { numRuns: 60 },
    );
  });

  it('is the same for keys with the same hash tag', () => {
    const all = Array.from({ length: 6 }, (_, index) => ({
      id: idOf(index),
      name: `node-${index}`,
      address: addressOf(idOf(index)),
      weight: 1,
    }));
    const view = viewOf(topologyOf(all, 3).message, []);
    const routeOf = (key: string): readonly string[] =>
      view.route('default', new TextEncoder().encode(key), { name: 'r', number: undefined }).addresses;
    expect(routeOf('{user:1}:name')).toEqual(routeOf('{user:1}:mail'));
    const routes = new Set(Array.from({ length: 50 }, (_, number) => routeOf(`key-${number}`).slice(0, 3).join()));
    expect(routes.size).toBeGreaterThan(5);
  });

  it('begins in the data centre of the client, and passes local-quorum on to the node', () => {
    const all = ['berlin', 'berlin', 'berlin', 'paris', 'paris', 'paris'].map((dataCentre, index) => {
      return { id: idOf(index), name: `node-${index}`, address: addressOf(idOf(index)), weight: 1, dataCentre };
    });
    const { message } = topologyOf(all, 5);
    const view = viewOf(message, [], 'paris');
    const paris = all.slice(3).map(({ address }) => address);
    for (let key = 0; key < 20; key += 1) {
      const route = view.route('default', Uint8Array.of(key), { name: 'w', number: undefined, level: 'local-quorum' });
      expect(route.needed).toBe(packQuorum(3, 'local-quorum'));
      expect([...route.addresses.slice(0, 3)].sort()).toEqual(paris);
      expect(route.addresses).toHaveLength(6);
      expect(route.replicas).toHaveLength(5);
    }
  });

  it('lists all replicas, however many other nodes are nearer', () => {
    const all = Array.from({ length: 16 }, (_, index) => {
      const dataCentre = index < 13 ? 'berlin' : 'paris';
      return { id: idOf(index), name: `node-${index}`, address: addressOf(idOf(index)), weight: 1, dataCentre };
    });
    const { message, holders } = topologyOf(all, 3);
    const view = viewOf(message, [], 'berlin');
    for (let number = 0; number < 100; number += 1) {
      const key = Uint8Array.of(number);
      const { replicas } = view.route('default', key, { name: 'w', number: undefined });
      expect([...replicas].sort()).toEqual(holders(key).sort());
    }
  });

  it('ends with the addresses that the client was given', () => {
    const all = [{ id: idOf(0), name: 'node-0', address: 'a:1', weight: 1 }];
    const view = viewOf(topologyOf(all, 1).message, ['b:2', 'a:1']);
    expect(view.route('default', Uint8Array.of(1), { name: 'w', number: 1 })).toMatchObject({
      keyspaceId: 9,
      epoch: 3,
      needed: 1,
      addresses: ['a:1', 'b:2'],
    });
  });
});
