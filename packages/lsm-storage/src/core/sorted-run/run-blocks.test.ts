import { expect, it } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { ZstdCodec } from '../../node/zstd-codec.ts';
import { lookUp, openRun, PLAN, type RunContents, valueOf, withValue } from '../../testing/runs.ts';
import { text } from '../../testing/store.ts';
import { BlockFile } from '../block-file/block-file.ts';
import { BlockCache } from '../cache/block-cache.ts';
import { unqueued } from '../io/read-queue.ts';
import { noCodec } from '../ports/codec.ts';
import { RunBlocks } from './run-blocks.ts';
import { runFile } from './run-footer.ts';

/** Contents for blocks of 4 kB, which zstd compresses to a tenth. */
const COMPRESSIBLE: RunContents = {
  entries: Array.from({ length: 700 }, (_, i) => [`key${1000 + i}`, `${'value '.repeat(100)}${i}`] as const),
};
const LONG_BLOCKS = { ...PLAN, blockBytes: 4096, separateBytes: 10_000 };

it('a lookup finds a cached block even through a second copy of the index page', async () => {
  const disk = new CrashableFileSystem();
  const { added, manifest } = await openRun(disk, { entries: [['key', 'value']] });
  const file = await BlockFile.open(disk, runFile(PLAN.run), added.run);
  const blocks = new RunBlocks(added.run, file, manifest, noCodec, new BlockCache(1 << 20));
  const first = (await blocks.pageForScan(0, 'disk')).index;
  const second = (await blocks.pageForScan(0, 'disk')).index;
  expect([blocks.block(first, 0, unqueued), blocks.block(second, 0, unqueued)]).toEqual([undefined, undefined]);
  const counts = [second, first].map((index) => blocks.loadBlock(index, 0, unqueued, ({ count }) => count));
  expect(await Promise.all(counts)).toEqual([1, 1]);
  expect(blocks.block(first, 0, unqueued)?.count).toBe(1);
  await file.close();
});

it('the cache holds a compressible run that is larger than its capacity, for lookups and cursors', async () => {
  const disk = new CrashableFileSystem();
  const opened = await openRun(disk, COMPRESSIBLE, new ZstdCodec(), LONG_BLOCKS, new BlockCache(200_000));
  const readAll = (): void => {
    for (const [key, value] of COMPRESSIBLE.entries) expect(lookUp(opened, key)).toBe(value);
  };
  readAll();
  let reads = 0;
  disk.observe(({ operation }) => void (operation === 'read' && reads++));
  for (let round = 0; round < 2; round++) readAll();
  const cursor = opened.run.cursor({ key: undefined, inclusive: true, reverse: false });
  for (const [key, value] of COMPRESSIBLE.entries) {
    const { current } = cursor;
    cursor.advance();
    // A merge reads an entry after the cursor has advanced, perhaps to the next block.
    expect([text(current!.key), valueOf(withValue(current)!, undefined)]).toEqual([key, value]);
  }
  expect([cursor.needsData, cursor.current, reads]).toEqual([false, undefined, 0]);
});

it('a block that a full cache holds compressed stays decompressed once it is read often', async () => {
  const disk = new CrashableFileSystem();
  const codec = new ZstdCodec();
  const { added, manifest } = await openRun(disk, COMPRESSIBLE, codec, LONG_BLOCKS);
  const file = await BlockFile.open(disk, runFile(PLAN.run), added.run);
  const blocks = new RunBlocks(added.run, file, manifest, codec, new BlockCache(60_000));
  const { index } = await blocks.page(0, 'disk');
  for (let number = 0; number < index.blocks; number++) blocks.block(index, number, 'disk');
  // Blocks that are decoded for a single lookup share one scratch object.
  const stayOpen = (): boolean => {
    return blocks.block(index, index.blocks - 1, 'disk') !== blocks.block(index, index.blocks - 2, 'disk');
  };
  for (let lookup = 0; lookup < 10; lookup++) expect(stayOpen()).toBe(false);
  for (let lookup = 0; lookup < 1000; lookup++) stayOpen();
  expect(stayOpen()).toBe(true);
  await file.close();
});
