/** `--hang-disk-file`: lets "Try it" and drills hang the disk of a node without touching the machine. */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { FileSystem } from '@kv/lsm-storage';

const pollMs = 100;

/** Changes the file system so that a sync of a file waits while `switchFile` exists. */
export function hangSyncsWhile(switchFile: string, fileSystem: FileSystem): void {
  const open = fileSystem.open.bind(fileSystem);
  fileSystem.open = async (path, mode) => {
    const file = await open(path, mode);
    const sync = file.sync.bind(file);
    const tryWriteAndSync = file.tryWriteAndSync?.bind(file);
    file.tryWriteAndSync = (...write) => (existsSync(switchFile) ? undefined : tryWriteAndSync?.(...write));
    file.sync = async () => {
      while (existsSync(switchFile)) await delay(pollMs);
      return sync();
    };
    return file;
  };
}
