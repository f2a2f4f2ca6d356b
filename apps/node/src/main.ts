#!/usr/bin/env node
/** The entry point of a node's process, which runs one member of a cluster. `--help` lists its options. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { leaveDeletedDirectory } from './system/deleted-directory.ts';
import { keepTicksFast } from './system/keep-ticks-fast.ts';
import { asError } from './system/systemd.ts';

leaveDeletedDirectory();
await keepTicksFast();

// `import` opens hundreds of modules at once, which exceeds the open file limit on some systems. `require` reads them
// one by one, and `import` then finds them in the cache. But `require` bypasses the loader of Yarn's Plug'n'Play.
const built = fileURLToPath(new URL('./lifecycle.js', import.meta.url));
try {
  if (process.versions['pnp'] === undefined && existsSync(built)) createRequire(built)(built);
  const { runProcess } = await import('./lifecycle.ts');
  runProcess(process);
} catch (error) {
  const [reason] = (error instanceof Error ? error.message : String(error)).split('\n');
  process.stderr.write(`${asError(`node: ${reason}`)}\n`);
  process.exit(1);
}
