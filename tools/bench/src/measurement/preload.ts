import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** Compiles `programs/NAME.c` into the folder, unless it is there. Returns its path for `LD_PRELOAD`. It needs Linux and `cc`. */
export function compilePreload(name: string, folder: string): string {
  const source = join(import.meta.dirname, `../../programs/${name}.c`);
  const library = resolve(folder, `${name}.so`);
  // A library's calls of its own functions must reach a library that is preloaded before it.
  const flags = ['-std=gnu11', '-O2', '-shared', '-fPIC', '-fsemantic-interposition'];
  if (!existsSync(library)) execFileSync('cc', [...flags, '-o', library, source, '-ldl']);
  return library;
}
