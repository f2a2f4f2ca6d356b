/** Loads the code of stores in folders when the first one is opened. The published package has `load-installed-folder-host.ts` instead. */
import type * as FolderHost from './folder-host.ts';

export function loadFolderHost(): Promise<typeof FolderHost> {
  return import('./folder-host.ts');
}
