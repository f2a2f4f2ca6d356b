/**
 * A process for tests to kill. It opens the store in the given directory and prints "open". Then it writes new keys for ever, and
 * prints the number of each acknowledged key.
 */

import { openStorage } from '../index.ts';

const [, , directory = ''] = process.argv;
const engine = await openStorage(directory, { memtableBytes: 64 * 1024, scaling: 0 });
process.stdout.write('open\n');
const value = new Uint8Array(1000).fill(7);
const first = engine.stats().durableSequence;
for (let i = first; ; i++) {
  await engine.put(new TextEncoder().encode(`key${String(i).padStart(8, '0')}`), value);
  process.stdout.write(`${i}\n`);
}
