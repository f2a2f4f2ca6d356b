/** `--hang-disk-file`: lets "Try it" and drills hang the disk of a node without touching the machine. */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { FileSystem } from '@kv/lsm-storage';

const pollMs = 100;

/** Changes the file system so that a sync of a file waits while `switchFile` exists. */
export function hangSyncsWhile(switchFile: string, fileSystem: FileSystem): void {
  const open = fileSystem.open.bind(fileSystem);
  // The fast path of a busy log must not pay a system call for each group. It may notice the file one poll late.
  let polled = { at: Number.NEGATIVE_INFINITY, hangs: false };
  const hungAtLastPoll = (): boolean => {
    const at = performance.now();
    if (at - polled.at >= pollMs) polled = { at, hangs: existsSync(switchFile) };
    return polled.hangs;
  };
  fileSystem.open = async (path, mode) => {
    const file = await open(path, mode);
    const sync = file.sync.bind(file);
    const tryWriteAndSync = file.tryWriteAndSync?.bind(file);
    file.tryWriteAndSync = (...write) => (hungAtLastPoll() ? undefined : tryWriteAndSync?.(...write));
    file.sync = async () => {
      while (existsSync(switchFile)) await delay(pollMs);
      return sync();
    };
    return file;
  };
}
