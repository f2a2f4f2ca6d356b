/**
 * A process that is killed in one of its disk calls. It makes the seeded writes from FIRST to LAST, several at a time, and prints
 * the number of each acknowledged write. If it survives, it closes the store.
 *
 *     mortal-process.ts STORE SEED FIRST LAST here|threads      where jobs are done
 */

import { inlineJobs, openStorage } from '../index.ts';
import { seededWrite } from './seeded-writes.ts';

const [, , store = '', seed, first, last, where] = process.argv;
const IN_FLIGHT = 4;

const engine = await openStorage(store, {
  memtableBytes: 48 * 1024,
  scaling: 0,
  ...(where === 'here' && { jobs: inlineJobs }),
});
const writes: Promise<void>[] = [];
for (let number = Number(first); number <= Number(last); number++) {
  writes.push(write(number));
  await writes.at(-IN_FLIGHT);
}
await Promise.all(writes);
await engine.close();

async function write(number: number): Promise<void> {
  await engine.batch(seededWrite(Number(seed), number));
  process.stdout.write(`${number}\n`);
}
