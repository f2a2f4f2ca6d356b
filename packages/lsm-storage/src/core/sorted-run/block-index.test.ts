import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import { BlockIndex, BlockIndexWriter, separatorOf } from './block-index.ts';

const place = { file: 'manifest', offset: 0 };

/** Random blocks, each a list of keys. The keys ascend across all blocks. */
const blocks = fc
  .uniqueArray(fc.uint8Array({ maxLength: 5 }), { selector: (key) => key.join(), minLength: 1, maxLength: 40 })
  .chain((keys) => {
    const sorted = keys.sort(compareBytes);
    return fc.integer({ min: 1, max: 5 }).map((size) => {
      return Array.from({ length: Math.ceil(sorted.length / size) }, (_, i) => sorted.slice(i * size, (i + 1) * size));
    });
  });

function write(list: readonly (readonly Uint8Array[])[]): Uint8Array {
  const writer = new BlockIndexWriter();
  let position = 2 ** 40;
  for (const [i, keys] of list.entries()) {
    writer.add(separatorOf(list[i - 1]?.at(-1), keys[0]!), { position, storedLength: 100 * i });
    position += 16 + 100 * i;
  }
  const announced = writer.bytes;
  const page = writer.finish();
  expect(page.length).toBe(announced);
  return page;
}

describe('block index', () => {
  it('finds the block of every key, and the position of each block', async () => {
    await fc.assert(
      fc.property(blocks, (list) => {
        const index = new BlockIndex(write(list), place);
        expect(index.blocks).toBe(list.length);
        let position = 2 ** 40;
        for (const [i, keys] of list.entries()) {
          for (const key of keys) expect(index.blockFor(key)).toBe(i);
          expect(index.pointer(i)).toEqual({ position, storedLength: 100 * i });
          expect(index.position(i)).toBe(position);
          position += 16 + 100 * i;
        }
      }),
    );
  });

  it('handles blocks whose total size exceeds 4 GiB', () => {
    const writer = new BlockIndexWriter();
    const storedLength = 3_000_000_000;
    const pointers = [0, 1, 2].map((i) => ({ position: 24 + i * (16 + storedLength), storedLength }));
    for (const [i, pointer] of pointers.entries()) writer.add(Uint8Array.of(i), pointer);
    const index = new BlockIndex(writer.finish(), place);
    expect(pointers.map((_, i) => index.pointer(i))).toEqual(pointers);
    expect([0, 1, 2].map((i) => [...index.separator(i)])).toEqual([[], [1], [2]]);
  });

  it('BlockIndexWriter.finish() resets the writer', () => {
    const writer = new BlockIndexWriter();
    const fill = (): Uint8Array => {
      writer.add(Uint8Array.of(1), { position: 24, storedLength: 7 });
      writer.add(Uint8Array.of(2), { position: 47, storedLength: 8 });
      return writer.finish();
    };
    expect(fill()).toEqual(fill());
    expect(writer.blocks).toBe(0);
  });

  it('either decodes an arbitrary page or throws a CorruptionError', async () => {
    const mutated = fc.tuple(blocks, fc.nat(), fc.nat(255), fc.nat(3)).map(([list, at, byte, cut]) => {
      const page = write(list);
      page[at % page.length] = byte;
      return page.subarray(0, page.length - cut);
    });
    await fc.assert(
      fc.property(fc.oneof(mutated, fc.uint8Array({ maxLength: 40 })), (page) => {
        try {
          const index = new BlockIndex(page, place);
          expect(index.blockFor(page)).toBeLessThan(index.blocks);
        } catch (error) {
          expect(error).toBeInstanceOf(CorruptionError);
        }
      }),
      { numRuns: 1000 },
    );
  });
});

describe('separator', () => {
  it('is the shortest prefix that distinguishes a key from the previous one', () => {
    const key = (last: number): Uint8Array => Uint8Array.from([...new Uint8Array(100).fill(7), last, 1, 2, 3]);
    expect(separatorOf(key(1), key(9))).toEqual(key(9).slice(0, 101));
    expect(separatorOf(undefined, key(9))).toHaveLength(0);
    expect(separatorOf(Uint8Array.of(1), Uint8Array.of(1, 0))).toEqual(Uint8Array.of(1, 0));
  });
});
