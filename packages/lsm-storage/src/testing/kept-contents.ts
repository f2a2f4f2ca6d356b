/** Rebuilds the contents of a store from a kept log alone. The log must have been kept from the first write on. */

import { subdirectory } from '../core/checkpoint/subdirectory.ts';
import { type FileSystem, noCodec, readLogFiles, type StorageEngine } from '../core/index.ts';
import { carryOut } from './carry-out.ts';

export async function keptContents(
  disk: FileSystem,
  engine: StorageEngine,
  name: string,
): Promise<ReadonlyMap<string, string>> {
  const contents = new Map<string, string>();
  const { path } = await engine.keptLog.segments(name);
  for await (const writes of readLogFiles(subdirectory(disk, path), noCodec, 0)) {
    for (const write of writes) carryOut(write, contents);
  }
  return contents;
}
