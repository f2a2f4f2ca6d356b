/** Bugs in how a node stores its data. They show in keyspaces of any kind. */
import { defaultStrategies } from '@kv/cluster-node';
import { type FileSystem, StorageError, type StorageFile } from '@kv/lsm-storage/core';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** The sync of the commit log returns without syncing, so acknowledged writes are not durable. */
export const noSyncBeforeAck: PlantedBug = {
  name: 'no-sync-before-ack',
  wrong: 'acknowledges writes before the commit log is synced',
  fileSystem: (real) => withoutSync(real, '.log'),
};

function withoutSync(real: FileSystem, ending: string): FileSystem {
  return wrapFileSystem(real, {
    open: async (path, mode) => {
      const file = await real.open(path, mode);
      return path.endsWith(ending) ? wrapFile(file, { sync: async () => undefined }) : file;
    },
  });
}

/** Files are synced but their directory is not, so they may be missing after a power failure. */
export const noDirectorySync: PlantedBug = {
  name: 'no-directory-sync',
  wrong: 'never syncs its directory, so new files can be missing after a power failure',
  fileSystem: (real) => wrapFileSystem(real, { syncDirectory: async () => undefined }),
};

/** Recovery treats the whole last segment of the commit log as a torn tail. */
export const dropsLastSegment: PlantedBug = {
  name: 'drops-last-segment',
  wrong: 'treats the last segment of the commit log as empty when it recovers',
  fileSystem: (real) => {
    let recovered = false;
    return wrapFileSystem(real, {
      list: async (directory) => {
        const names = await real.list(directory);
        const last = names.filter((name) => name.endsWith('.log')).at(-1);
        if (!recovered && last !== undefined) await empty(real, last);
        recovered = true;
        return names;
      },
    });
  },
};

async function empty(fileSystem: FileSystem, path: string): Promise<void> {
  const file = await fileSystem.open(path, 'modify');
  await file.truncate(0);
  await file.close();
}

/** A memtable's run is not synced before the log that it replaces is thrown away. */
export const noSyncOfRuns: PlantedBug = {
  name: 'no-sync-of-runs',
  wrong: 'removes the commit log before the sorted run that replaces it is synced',
  fileSystem: (real) => withoutSync(real, '.run'),
};

/** A write that failed on a full disk counts as written. */
export const swallowsDiskFull: PlantedBug = {
  name: 'swallows-disk-full',
  wrong: 'treats a write as successful although the disk was full',
  fileSystem: (real) => wrapFileSystem(real, { open: async (path, mode) => heedless(await real.open(path, mode)) }),
};

function heedless(file: StorageFile): StorageFile {
  return wrapFile(file, {
    write: async (position, chunks) => {
      try {
        await file.write(position, chunks);
      } catch (error) {
        if (!(error instanceof StorageError) || error.code !== 'DISK_FULL') throw error;
      }
    },
  });
}

/** A member that finds no identity creates a new one. It silently loses the writes that it acknowledged. */
export const startsOnEmptiedFolder: PlantedBug = {
  name: 'starts-on-emptied-folder',
  wrong: 'starts with an emptied folder as if it were a new member',
  alwaysCreates: true,
};

/**
 * Nodes forget each other's incarnations when they restart. After a restart of all nodes, one can serve an older copy
 * of its data folder.
 */
export const forgetsOthers: PlantedBug = {
  name: 'forgets-others',
  wrong: 'forgets at each start how far the other nodes had come, so that one of them can serve on an older folder',
  strategies: (defaults) => ({
    ...defaults,
    recallLives: (engine) => ({ ...defaultStrategies.recallLives(engine), others: [] }),
  }),
};

/** Wraps a file system and replaces some of its methods. */
function wrapFileSystem(real: FileSystem, replaced: Partial<FileSystem>): FileSystem {
  return {
    open: (path, mode) => real.open(path, mode),
    list: (directory) => real.list(directory),
    createDirectory: (path) => real.createDirectory(path),
    link: (from, to) => real.link(from, to),
    rename: (from, to) => real.rename(from, to),
    remove: (path) => real.remove(path),
    removeDirectory: (path) => real.removeDirectory(path),
    exists: (path) => real.exists(path),
    syncDirectory: (path) => real.syncDirectory(path),
    lock: (path) => real.lock(path),
    ...replaced,
  };
}

function wrapFile(real: StorageFile, replaced: Partial<StorageFile>): StorageFile {
  return {
    path: real.path,
    size: () => real.size(),
    read: (position, length, memory) => real.read(position, length, memory),
    readSync: (position, length, memory) => real.readSync(position, length, memory),
    write: (position, chunks) => real.write(position, chunks),
    truncate: (size) => real.truncate(size),
    sync: () => real.sync(),
    close: () => real.close(),
    ...replaced,
  };
}
