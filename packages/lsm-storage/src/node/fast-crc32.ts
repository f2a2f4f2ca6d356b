/** Finds the fastest CRC-32 of this system. A written value passes it three times: in the log, and twice in the flush. */

import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { dependencyDirectory, requireOf } from './package-files.ts';

type Crc32 = (bytes: Uint8Array, seed: number) => number;

let fastest: Crc32 | undefined;

/** `@node-rs/crc32` uses the CPU's carry-less multiplication, and takes 1 µs for 10 kB. The zlib of Node takes 5 to 8 µs. */
export function fastCrc32(): Crc32 {
  return (fastest ??= checkedCrc32(loadNative));
}

/**
 * Returns the function that `load` gives if it works, and else that of zlib. The package has no binary for some systems, and a
 * bundle may run without it. With `NAPI_RS_NATIVE_LIBRARY_PATH`, it loads the binary of another package.
 */
export function checkedCrc32(load: () => Crc32): Crc32 {
  const [sample, seed] = [Uint8Array.of(1, 2, 3), 4];
  try {
    const native = load();
    return native(sample, seed) === crc32(sample, seed) ? native : crc32;
  } catch {
    return crc32;
  }
}

function loadNative(): Crc32 {
  const file = join(dependencyDirectory('@node-rs/crc32'), 'index.js');
  return (requireOf(file)(file) as { readonly crc32: Crc32 }).crc32;
}
