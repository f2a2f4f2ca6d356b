import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes } from '../base/bytes.ts';
import { KeySearch } from './key-search.ts';

const suffix = fc.array(fc.constantFrom(0, 1, 255), { maxLength: 9 });
const keys = fc
  .tuple(fc.uint8Array({ maxLength: 8 }), fc.uniqueArray(suffix, { selector: (key) => key.join(), maxLength: 150 }))
  .map(([prefix, drawn]) => drawn.map((key) => Uint8Array.from([...prefix, ...key])).sort(compareBytes));

describe('key search', () => {
  it('notGreater() counts the keys that are less than or equal to a key', async () => {
    await fc.assert(
      fc.property(keys, fc.array(suffix, { maxLength: 10 }), (list, others) => {
        const search = KeySearch.of(list);
        expect(search.count).toBe(list.length);
        const asked = [...list, ...others.map((key) => Uint8Array.from(key)), ...list.map((key) => key.subarray(1))];
        for (const key of asked) {
          expect(search.notGreater(key)).toBe(list.filter((each) => compareBytes(each, key) <= 0).length);
        }
      }),
      { numRuns: 300 },
    );
  });

  it('keyAt() returns each key', async () => {
    await fc.assert(
      fc.property(keys, (list) => {
        const search = KeySearch.of(list);
        expect(list.map((_, i) => search.keyAt(i))).toEqual(list);
      }),
    );
  });

  it('distinguishes keys that share six bytes after the common prefix, or differ only in trailing zeros', () => {
    const list = [[1], [1, 0], [1, 0, 0, 0, 0, 0, 0], [1, 0, 0, 0, 0, 0, 0, 7], [1, 0, 0, 0, 0, 0, 1]];
    const search = KeySearch.of(list.map((key) => Uint8Array.from(key)));
    expect(list.map((key) => search.notGreater(Uint8Array.from(key)))).toEqual([1, 2, 3, 4, 5]);
  });
});
