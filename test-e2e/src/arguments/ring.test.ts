import * as hashRing from '@kv/hash-ring';
import { expect, it } from 'vitest';
import { methodCalls, readFirst, tryWrongArguments } from './wrong-arguments.ts';

it('each call of the ring accepts an argument of another type, or throws a RingError', async () => {
  const servers = [{ id: 'a', weight: 1, rack: 'r1', dataCentre: 'berlin' }];
  const ring = hashRing.allocate({ servers, partitions: 8 });
  const hashed = hashRing.hashedRing({ servers });
  const key = Uint8Array.of(1);
  const range = { first: 0, last: 9 };
  const calls = {
    ...methodCalls('', () => hashRing, {
      allocate: [{ servers, partitions: 8, copies: 1, previous: ring }],
      hashedRing: [{ servers, vnodesPerWeight: 2, hash: hashRing.murmur3 }],
      ringOf: [servers, [0]],
      idealCopies: [servers, 8, { berlin: 1 }],
      planMovement: [ring, ring, 1],
      shares: [ring, 1],
      murmur3: [key],
      hashTag: [key],
      tokenOf: [key, hashRing.murmur3],
      equalPartitionOf: [1, 8],
      rangeWidth: [range],
      rangeContains: [range, 1],
    }),
    ...methodCalls('', () => hashRing, { allocateInSteps: [{ servers, partitions: 8 }] }, readFirst),
    ...methodCalls('ring.', () => ring, {
      partitionOf: [1],
      rangeOf: [1],
      ownerOf: [1],
      preferenceLists: [1],
      preferenceList: [1, 1],
      spreadRule: [1],
    }),
    ...methodCalls('hashed.', () => hashed, { partitionOf: [1] }),
    ...methodCalls('lists.', () => ring.preferenceLists(1), { of: [1], fallbacks: [1] }, readFirst),
  };
  const { faults, accepted } = await tryWrongArguments(calls, ['RingError']);
  expect.soft(faults).toEqual([]);
  await expect(accepted).toMatchFileSnapshot('../../testdata/accepted-arguments/ring.txt');
});
