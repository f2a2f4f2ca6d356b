import { expect, it } from 'vitest';
import { CrashableFileSystem, seededRandom } from '../../contract/index.ts';
import { ZstdCodec } from '../../node/zstd-codec.ts';
import { blocksOf } from '../../testing/filled-store.ts';
import { PLAN, writeContents } from '../../testing/runs.ts';
import { runFileName } from '../io/file-names.ts';

it('RunWriter writes longer blocks for data that compresses well', async () => {
  const random = seededRandom(3);
  const entriesPerBlock = async (valueAt: (i: number) => string): Promise<number> => {
    const disk = new CrashableFileSystem();
    const entries = Array.from({ length: 2000 }, (_, i) => [String(i).padStart(8, '0'), valueAt(i)] as const);
    await writeContents(disk, { entries }, new ZstdCodec(), { ...PLAN, blockBytes: 8192 });
    return entries.length / (await blocksOf(disk, runFileName(PLAN.run))).length;
  };
  const [text, noise] = [
    await entriesPerBlock(() => 'the same each time '.repeat(5)),
    await entriesPerBlock(() => Array.from({ length: 95 }, () => String.fromCharCode(random() * 128)).join('')),
  ];
  // An entry has about 115 bytes. The longest blocks hold 70 entries, and the shortest a quarter of that.
  expect(text).toBeGreaterThan(60);
  expect(noise).toBeLessThan(25);
});
