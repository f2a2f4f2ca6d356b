/**
 * A process whose last descriptors are held by idle files. It lists the given directory, and links a file into `elsewhere`, which
 * is on another disk and so needs a copy. It prints each step that succeeded.
 */

import { openSync } from 'node:fs';
import { NodeFileSystem } from '../node-file-system.ts';
import { isOutOfDescriptors } from '../system/file-errors.ts';

const [, , directory = ''] = process.argv;
// Open stdout now. Node opens a descriptor at its first use, which must not take a descriptor that an idle file has freed.
const { stdout } = process;
const fileSystem = new NodeFileSystem(directory);
await (await fileSystem.open('file', 'create')).close();
const idle = await Promise.all(Array.from({ length: 8 }, () => fileSystem.open('file', 'read')));

takeDescriptors();
say(`listed ${(await fileSystem.list('')).join()}`);
takeDescriptors();
await fileSystem.link('file', 'elsewhere/file');
say('copied');

/** Reopens the descriptors of the idle files, and then uses up all remaining descriptors. */
function takeDescriptors(): void {
  for (const file of idle) file.readSync(0, 1);
  try {
    for (;;) openSync(directory, 'r');
  } catch (error) {
    if (!isOutOfDescriptors(error)) throw error;
  }
}

function say(line: string): void {
  stdout.write(`${line}\n`);
}
