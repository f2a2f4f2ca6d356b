import { describe, expect, it } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { blocksOf, filesOf } from '../../testing/filled-store.ts';
import { bytes, contentsOf, openOn } from '../../testing/store.ts';

/** Returns the sizes of the blocks of one run that has 200 keys of 4 kB for each letter. */
async function blockSizesOf(letters: readonly string[]): Promise<number[]> {
  const disk = new CrashableFileSystem();
  const engine = await openOn(disk);
  const keys = letters.flatMap((letter) => Array.from({ length: 200 }, (_, n) => letter.repeat(4000) + (1000 + n)));
  await engine.batch(keys.map((key) => ({ type: 'put', key: bytes(key), value: bytes('1') })));
  await engine.flush();
  expect([...contentsOf(engine).keys()]).toEqual(keys);
  const [run = ''] = await filesOf(disk, '.run');
  return (await blocksOf(disk, run)).map((block) => block.bytes);
}

describe('the blocks of a run', () => {
  it('do not count a common prefix towards their size', async () => {
    expect((await blockSizesOf(['a'])).length).toBeLessThan(5);
  });

  it('end before a key that would shorten a long common prefix', async () => {
    expect(Math.max(...(await blockSizesOf(['a', 'b', 'c'])))).toBeLessThan(10_000);
  });
});
