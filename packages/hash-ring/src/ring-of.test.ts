import { describe, expect, it } from 'vitest';
import { allocate } from './allocate.ts';
import { hashedRing } from './hashed-ring.ts';
import { ringOf } from './ring-of.ts';
import { murmur3 } from './ring/hash.ts';
import type { Ring, StoredRing } from './ring/ring.ts';
import { tokenOf } from './ring/token.ts';
import { numbered } from './testing/server-arbitraries.test.ts';

const servers = numbered(4, (i) => ({ rack: `r${i % 2}` }));
const keys = Array.from({ length: 500 }, (_, index) => `room:${index}`);
const throughJson = <T>(value: unknown): T => JSON.parse(JSON.stringify(value)) as T;
const reversedHash = (bytes: Uint8Array): number => murmur3(bytes.toReversed());

function placement(ring: Ring): unknown {
  const ranges = Array.from({ length: ring.partitions }, (_, index) => [ring.rangeOf(index), ring.ownerOf(index)]);
  return { equal: ring.equal, ranges, holders: keys.map((key) => ring.serverOf(key).id) };
}

describe.each([
  ['an allocated ring', allocate({ servers })],
  ['a hashed ring', hashedRing({ servers })],
  ['a hashed ring whose size is a power of two', hashedRing({ servers, vnodesPerWeight: 128 })],
  [
    'a hashed ring whose ids are long and not ASCII',
    hashedRing({ servers: ['€'.repeat(50), '🦀', '\ud800', 'z'].map((id) => ({ id, weight: 1 })) }),
  ],
  [
    'a hashed ring of relative weights',
    hashedRing({ servers: numbered(3, (i) => ({ weight: 2 ** (30 + i) })), vnodesPerServer: 50 }),
  ],
])('%s', (_name, ring) => {
  it('serverOf() returns the first server of the preference list of a key', () => {
    expect(keys.map((key) => ring.serverOf(key))).toEqual(keys.map((key) => ring.preferenceList(tokenOf(key), 1)[0]));
  });

  it('ringOf() restores the ring from its JSON', () => {
    expect(placement(ringOf(throughJson<StoredRing>(ring)))).toEqual(placement(ring));
  });

  it('ringOf() restores the ring from its owner table, given as a typed array, an array or parsed JSON', () => {
    for (const owners of [ring.owners(), [...ring.owners()], throughJson<number[]>(ring.owners())]) {
      expect(placement(ringOf(ring.servers, owners))).toEqual(placement(ring));
    }
  });
});

it('ringOf() restores a hashed ring from its owner table even if two virtual nodes have the same token', {
  tags: 'thorough',
}, () => {
  const ring = hashedRing({ servers, vnodesPerWeight: 40_000 });
  expect(ring.partitions).toBeLessThan(160_000);
  expect(JSON.stringify(ringOf(ring.servers, ring.owners())) === JSON.stringify(ring)).toBe(true);
});

it('ringOf() makes equal partitions from a table that differs from that of a hashed ring only in its last owners', () => {
  const owners = hashedRing({ servers, vnodesPerWeight: 64 }).owners();
  const other = owners.findLastIndex((owner) => owner !== owners.at(-1));
  owners.subarray(other).reverse();
  expect(ringOf(servers, owners).equal).toBe(true);
});

it('ringOf() makes equal partitions from a table that is short enough to match a hashed ring by chance', () => {
  const tiny = hashedRing({ servers, vnodesPerWeight: 2 });
  expect(ringOf(tiny.servers, tiny.owners()).equal).toBe(true);
  expect(placement(ringOf(throughJson<StoredRing>(tiny)))).toEqual(placement(tiny));
});

it('a ring with a custom hash places keys with that hash, and ringOf() needs the same hash to restore the ring', () => {
  const ring = hashedRing({ servers, hash: reversedHash });
  const holders = keys.map((key) => ring.preferenceList(tokenOf(key, reversedHash), 1)[0]);
  expect(keys.map((key) => ring.serverOf(key))).toEqual(holders);
  expect(placement(ringOf(throughJson<StoredRing>(ring), reversedHash))).toEqual(placement(ring));
  expect(() => ringOf(throughJson<StoredRing>(ring))).toThrow('custom hash');
  expect(() => ringOf(throughJson<StoredRing>(ring), murmur3)).toThrow('another hash');
});

it('ringOf() rejects unparsed JSON text, and suggests JSON.parse', () => {
  expect(() => ringOf(JSON.stringify(hashedRing({ servers })) as never)).toThrow('JSON.parse');
});

const stored = hashedRing({ servers, vnodesPerWeight: 1 }).toJSON();
it.each([
  ['no kind', { kind: undefined }, 'INVALID_ARGUMENT'],
  ['no tokens', { tokens: undefined }, 'INVALID_PARTITIONS'],
  ['too few tokens', { tokens: [1, 2, 3] }, 'INVALID_PARTITIONS'],
  ['tokens out of order', { tokens: [1, 3, 2, 4] }, 'INVALID_PARTITIONS'],
  ['a token beyond the ring', { tokens: [1, 2, 3, 2 ** 32 + 4] }, 'INVALID_PARTITIONS'],
  ['half of its owners', { kind: 'equal', owners: [0, 1] }, 'INVALID_OWNERS'],
  ['a missing server', { servers: servers.slice(1) }, 'INVALID_OWNERS'],
])('ringOf() rejects a stored ring with %s', (_what, damage, code) => {
  expect(() => ringOf({ ...stored, ...damage } as StoredRing)).toThrow(expect.objectContaining({ code }) as Error);
});
