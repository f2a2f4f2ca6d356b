/**
 * A process with a low descriptor limit. It fills the store in the given directory with more files than that, reads all values at
 * once, and writes while no file can be opened. It prints the outcome of each step.
 */

import { spawn } from 'node:child_process';
import { randomFillSync } from 'node:crypto';
import { once } from 'node:events';
import { StorageError, openStorage } from '../index.ts';

const VALUES = 1800;

const [, , directory = ''] = process.argv;
const limiter = spawn(
  'sh',
  ['-c', 'while read count; do prlimit --pid "$0" --nofile="${count:-$(ulimit -n)}:" && echo; done', `${process.pid}`],
  { stdio: ['pipe', 'pipe', 'inherit'] },
);
const storage = await openStorage(directory, { memtableBytes: 64 * 1024, cacheBytes: 0, durability: 'none' });
const key = (number: number): Uint8Array => new TextEncoder().encode(`key${number}`);
const value = (number: number): Uint8Array => {
  const bytes = randomFillSync(new Uint8Array(5000));
  new DataView(bytes.buffer).setUint32(0, number);
  return bytes;
};
const isValue = (number: number, bytes: Uint8Array | undefined): boolean => {
  return bytes !== undefined && new DataView(bytes.buffer, bytes.byteOffset).getUint32(0) === number;
};
const numbers = Array.from({ length: VALUES }, (_, number) => number);

for (const number of numbers) await storage.put(key(number), value(number));
await storage.flush();
await storage.settled();
say(`value files ${storage.stats().valueFiles}`);

const read = await storage.getMany(numbers.map(key));
say(`read at once ${numbers.filter((number) => isValue(number, read[number])).length}`);
say(`read in turn ${numbers.filter((number) => isValue(number, storage.getSync(key(number)))).length}`);

await allowDescriptors(3);
const codes = new Set<string>();
for (let number = VALUES; codes.size === 0; number++) {
  await storage.put(key(number), value(number)).catch((error: unknown) => {
    codes.add(error instanceof StorageError ? error.code : String(error));
  });
}
await allowDescriptors('');
await storage.put(key(VALUES), value(VALUES));
// The first flush may fail, because it may have begun while no descriptor was free.
await storage.flush().catch(() => undefined);
await storage.flush();
say(`refused with ${[...codes].join()}, then ${storage.stats().state}`);
await storage.close();
limiter.stdin.end();

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/**
 * Sets the descriptor limit of this process; `''` restores the original. With 3 no file can be opened, because the standard streams
 * use all three. A helper process sets the limit, and must be started while descriptors are free.
 */
async function allowDescriptors(count: number | ''): Promise<void> {
  limiter.stdin.write(`${count}\n`);
  await once(limiter.stdout, 'data');
}
