/** Presents a subdirectory as a file system. */

import type { FileSystem } from '../ports/file-system.ts';

/** `path` is relative to `inner` and need not exist yet. */
export function subdirectory(inner: FileSystem, path: string): FileSystem {
  const below = (name: string): string => (name === '' || name === '.' ? path : `${path}/${name}`);
  return {
    open: (name, mode) => inner.open(below(name), mode),
    list: (name) => inner.list(below(name)),
    createDirectory: (name) => inner.createDirectory(below(name)),
    rename: (from, to) => inner.rename(below(from), below(to)),
    link: (from, to) => inner.link(below(from), below(to)),
    remove: (name) => inner.remove(below(name)),
    removeDirectory: (name) => inner.removeDirectory(below(name)),
    exists: (name) => inner.exists(below(name)),
    syncDirectory: (name) => inner.syncDirectory(below(name)),
    lock: (name) => inner.lock(below(name)),
  };
}
