import { readdirSync, readlinkSync } from 'node:fs';
import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { NodeFileSystem } from '../node-file-system.ts';
import { runScript } from '../testing/child-process.ts';
import { temporaryDirectory } from '../testing/temporary-directory.ts';
import { pooledCalls } from './file-calls.ts';
import { NodeFile } from './node-file.ts';
import { OpenFiles } from './open-files.ts';

const FEW_DESCRIPTORS = join(import.meta.dirname, '../testing/few-descriptors-process.ts');
const IDLE_DESCRIPTORS = join(import.meta.dirname, '../testing/idle-descriptors-process.ts');
const through = ['sh', '-c', 'ulimit -n 120; exec "$@"', 'sh'];
const onLinux = process.platform === 'linux';

/** Creates files that each hold their number as one byte, and opens them for reading through `openFiles`. */
async function numberedFiles(directory: string, count: number, openFiles: OpenFiles): Promise<NodeFile[]> {
  const fileSystem = new NodeFileSystem(directory);
  const files: NodeFile[] = [];
  for (let number = 0; number < count; number++) {
    const file = await fileSystem.open(`${number}`, 'create');
    await file.write(0, [Uint8Array.of(number)]);
    await file.close();
    files.push(
      new NodeFile(`${number}`, await openFiles.open(join(directory, `${number}`), pooledCalls), false, pooledCalls),
    );
  }
  return files;
}

function openIn(directory: string): number {
  return readdirSync('/proc/self/fd').filter((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith(directory);
    } catch {
      return false;
    }
  }).length;
}

describe('open files', () => {
  it.runIf(onLinux)('keeps few descriptors, however many files are read', async () => {
    await using directory = await temporaryDirectory();
    const files = await numberedFiles(directory.path, 20, new OpenFiles(4));
    expect(openIn(directory.path)).toBe(4);
    expect(files.map((file) => file.readSync(0, 9)[0])).toEqual(files.map((_, number) => number));
    const read = await Promise.all(files.toReversed().map((file) => file.read(0, 9)));
    expect(read.map(([number]) => number)).toEqual(files.map((_, number) => number).toReversed());
    expect(openIn(directory.path)).toBe(4);
    expect(files.filter((file) => file.isQuick()).length).toBeLessThanOrEqual(4);
    for (const file of files) await file.close();
    expect(openIn(directory.path)).toBe(0);
  });

  it('removing a file does not inspect the other open files', async () => {
    await using directory = await temporaryDirectory();
    const openFiles = new OpenFiles(2);
    const path = join(directory.path, '0');
    const files = await numberedFiles(directory.path, 2, openFiles);
    const other = await openFiles.open(path, pooledCalls);
    let looks = 0;
    Object.defineProperty(other, 'path', { get: () => (looks++, path) });
    await new NodeFileSystem(directory.path, { openFiles }).remove('1');
    expect(looks).toBe(0);
    for (const file of [...files, other]) await file.close();
  });

  it('keeps reading a file that was removed or replaced while its descriptor was closed', async () => {
    await using directory = await temporaryDirectory();
    const openFiles = new OpenFiles(2);
    const files = await numberedFiles(directory.path, 9, openFiles);
    const fileSystem = new NodeFileSystem(directory.path, { openFiles });
    await fileSystem.remove('0');
    await fileSystem.rename('1', '2');
    for (const file of files.toReversed()) await file.read(0, 1);
    expect(files.map((file) => file.readSync(0, 9)[0])).toEqual(files.map((_, number) => number));
    for (const file of files) await file.close();
  });

  it.runIf(onLinux)(
    'gives up descriptors of files that are not being read, so that a directory can be listed and a file be copied',
    async () => {
      await using directory = await temporaryDirectory();
      await using elsewhere = await temporaryDirectory('/dev/shm');
      await symlink(elsewhere.path, join(directory.path, 'elsewhere'));
      const { lines } = await runScript(IDLE_DESCRIPTORS, [directory.path], { through, timeout: 60_000 });
      expect(lines).toEqual(['listed elsewhere,file', 'copied']);
    },
    60_000,
  );

  it.runIf(onLinux)(
    'lets a store have more files than the descriptor limit, and refuses writes only while no file can be opened',
    { tags: 'thorough' },
    async () => {
      await using directory = await temporaryDirectory('/dev/shm');
      const { lines } = await runScript(FEW_DESCRIPTORS, [directory.path], { through, timeout: 60_000 });
      const [files, ...others] = lines;
      expect(Number(files?.split(' ').at(-1))).toBeGreaterThan(120);
      expect(others).toEqual(['read at once 1800', 'read in turn 1800', 'refused with TOO_MANY_FILES, then open']);
    },
  );
});
