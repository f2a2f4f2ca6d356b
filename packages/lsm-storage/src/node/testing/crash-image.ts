/** Copies the files of an open store as the kernel has them now, which is the state that a killed process would leave. */

import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';

/** A job that ends during the copy may remove a file. No new job starts while this thread blocks, so a few attempts suffice. */
const ATTEMPTS = 3;

/** Copies in another process, because closing one of SQLite's files in this process would release SQLite's locks on it. */
export function takeCrashImage(store: string, image: string): void {
  let said = '';
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    rmSync(image, { recursive: true, force: true });
    const copied = spawnSync('cp', ['-r', store, image], { env: { ...process.env, LD_PRELOAD: '' } });
    if (copied.status === 0) return;
    said = copied.stderr.toString();
  }
  throw new Error(`${store} could not be copied: ${said}`);
}
