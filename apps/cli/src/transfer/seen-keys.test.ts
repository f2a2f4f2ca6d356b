import { expect, it } from 'vitest';
import { digestOf, SeenKeys } from './seen-keys.ts';

const value = { bytes: Buffer.from('tea'), contentType: 'text/plain' };

it('SeenKeys.add compares the bytes, the type and the deadline with those of the first record', () => {
  const seen = new SeenKeys({ remembersAll: true });
  expect([seen.add(digestOf('a'), [value]), seen.add(digestOf('a'), [value])]).toEqual(['new', 'same-value']);
  for (const change of [{ bytes: Buffer.from('jam') }, { contentType: 'text/html' }, { expiresAt: 5 }, { ttlMs: 5 }]) {
    expect(seen.add(digestOf('a'), [{ ...value, ...change }])).toBe('other-value');
  }
  expect(seen.add(digestOf('a'), [value, value])).toBe('other-value');
});

it('SeenKeys.add distinguishes two keys even if their digests share the first 15 bytes', () => {
  const seen = new SeenKeys({ remembersAll: true });
  const [first, second] = ['\xff'.repeat(16), `${'\xff'.repeat(15)}\0`];
  const other = { ...value, bytes: Buffer.from('jam') };
  expect([seen.add(first, [value]), seen.add(second, [other]), seen.add(second, [other])]).toEqual([
    'new',
    'new',
    'same-value',
  ]);
});

it('with remembersAll, SeenKeys.add remembers the keys that do not fit into its memory', () => {
  const sightings = (remembersAll: boolean) => {
    const seen = new SeenKeys({ remembersAll, maxKeysInMemory: 1 });
    const records = [
      ['a', [value]],
      ['b', [value]],
      ['b', [value]],
      ['b', []],
      ['a', [value]],
    ] as const;
    return records.map(([key, values]) => seen.add(digestOf(key), values));
  };
  expect(sightings(true)).toEqual(['new', 'new', 'same-value', 'other-value', 'same-value']);
  expect(sightings(false)).toEqual(['new', 'new', 'new', 'new', 'same-value']);
});

it('SeenKeys.addChange lets the latest change of an item win, and distinguishes two items with the same key', () => {
  const [seen, key] = [new SeenKeys({ remembersAll: true }), digestOf('a')];
  seen.add(key, [value]);
  const changes = [
    [20, 'x'],
    [10, 'x'],
    [30, 'x'],
    [25, 'y'],
  ] as const;
  const sightings = changes.map(([micros, item]) => seen.addChange(key, { micros, item }));
  expect(sightings).toEqual(['new', 'outdated', 'new', 'other-value']);
});
