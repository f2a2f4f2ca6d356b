/**
 * Erases the keys of removed runs from the manifest. That rewrites the whole database, so a marker file notes the oldest
 * run at that time. A key leaves the store only in a change of the oldest run, so an equal marker saves the rewrite.
 */

import { ByteWriter } from '../base/byte-writer.ts';
import { equalBytes } from '../base/bytes.ts';
import { crc32 } from '../base/checksum.ts';
import { ERASED_FILE } from '../io/file-names.ts';
import { replaceFile, withFile } from '../io/with-file.ts';
import type { Store } from '../store/store.ts';
import type { ErasurePass } from './erasure-pass.ts';

/** Returns the content of the marker for the present oldest run, or `undefined` if the store has no run. */
export function markerOf(store: Store): Uint8Array | undefined {
  const oldest = store.current.runs.at(-1);
  if (oldest === undefined) return undefined;
  const [files, marker] = [new ByteWriter(), new ByteWriter()];
  for (const { description } of oldest.files) {
    files.u48(description.number);
    files.u32(description.footerChecksum);
  }
  marker.u48(oldest.description.number);
  marker.u32(crc32(files.view()));
  return marker.view();
}

/** Call this only when no reader still uses a run that was removed before `marker` was computed. */
export async function eraseManifest(pass: ErasurePass, marker: Uint8Array | undefined): Promise<void> {
  const { fileSystem, manifest, store, maintenance } = pass.use;
  if (marker !== undefined && (await fileSystem.exists(ERASED_FILE))) {
    const stored = await withFile(fileSystem, ERASED_FILE, 'read', (file) => file.read(0, marker.length));
    if (equalBytes(stored, marker)) return;
  }
  // Each edit deletes the index pages of the runs that went out of use.
  await maintenance.compactor.runner.drop([], []);
  await store.frozen(async () => {
    pass.check();
    await manifest.erase?.();
  });
  if (marker !== undefined) await replaceFile(fileSystem, ERASED_FILE, marker);
}
