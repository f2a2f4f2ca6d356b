// @module-tag thorough
import { describe, expect, it } from 'vitest';
import type { Durability, FileSystem } from '../core/index.ts';
import { CrashEnumeration } from '../testing/crash-enumeration.ts';
import { soak } from '../testing/soak.ts';
import { wrapFileSystem } from '../testing/wrapped-file-system.ts';

/** Wraps a file system so that the selected syncs report success but do nothing. */
function withoutSync(fileSystem: FileSystem, skips: (path: string) => boolean): FileSystem {
  return wrapFileSystem(fileSystem, (file) => ({ sync: async () => (skips(file.path) ? undefined : file.sync()) }), {
    syncDirectory: async (path) => (skips('directory') ? undefined : fileSystem.syncDirectory(path)),
  });
}

/** Wraps a file system so that writes to files that were opened with `modify` are dropped. */
function withoutRewriting(fileSystem: FileSystem): FileSystem {
  const opened = new Set<string>();
  return wrapFileSystem(
    fileSystem,
    (file) => ({
      write: async (position, chunks) => (opened.has(file.path) ? undefined : file.write(position, chunks)),
    }),
    {},
    (path, mode) => void (mode === 'modify' && opened.add(path)),
  );
}

/** A file system that writes and syncs every second group in one call, and declines the others. */
function withCombinedCalls(fileSystem: FileSystem, { syncs }: { syncs: boolean }): FileSystem {
  let calls = 0;
  return wrapFileSystem(fileSystem, (file) => ({
    tryWriteAndSync: (position, chunks) =>
      ++calls % 2 === 0 ? undefined : file.write(position, chunks).then(() => (syncs ? file.sync() : undefined)),
  }));
}

/** A soak run crashes at every call and tries more subsets of the unsynced writes. A normal run samples the calls. */
const thorough = soak.on ? { every: 1, subsets: soak.times(2) / 5 } : { every: 73, subsets: 4 };
/** Plans with more unsynced data crash at fewer calls, because each of their crashes produces more disk images to check. */
const sparser = soak.on ? thorough : { every: 149, subsets: 4 };
const sparsest = soak.on ? thorough : { every: 131, subsets: 2 };
/** Groups that span several pages. The last page is rewritten whenever the length of the file changes. */
const large = { longestValue: 8000, options: { memtableBytes: 60_000 } };

describe('power loss at every call', { timeout: soak.timeout }, () => {
  it('recovers whole groups in order, with all acknowledged writes and no orphan files', async () => {
    const enumeration = new CrashEnumeration({ seed: 1, operations: 500, ...thorough });
    const { calls, disks, stats, violations } = await enumeration.run();
    expect(violations).toEqual([]);
    expect(calls).toBeGreaterThan(1000);
    expect(disks).toBeGreaterThan((calls / thorough.every) * (2 + thorough.subsets));
    expect(stats.flushes).toBeGreaterThan(20);
    expect(stats.compactions).toBeGreaterThan(10);
    expect(stats.valueFiles).toBeGreaterThan(0);
  });

  it.each(['periodic', 'none'] as const)(
    'with durability %s, recovers groups without a gap, at least up to the last sync or flush',
    async (durability) => {
      const enumeration = new CrashEnumeration({ seed: 3, operations: 500, ...sparser, options: { durability } });
      const { calls, disks, stats, violations } = await enumeration.run();
      expect(violations).toEqual([]);
      expect(calls).toBeGreaterThan(700);
      expect(disks).toBeGreaterThan((calls / sparser.every) * (2 + sparser.subsets));
      expect(stats.flushes).toBeGreaterThan(20);
      expect(stats.compactions).toBeGreaterThan(10);
    },
  );

  it.each(['group', 'none'] as const)(
    'with durability %s, keeps every write that an earlier open recovered, even after a failed sync',
    async (durability) => {
      const plan = { seed: 4, operations: 250, failedSyncs: 17, ...sparsest, ...large };
      const { openings, violations } = await new CrashEnumeration({
        ...plan,
        options: { ...large.options, durability },
      }).run();
      expect(violations).toEqual([]);
      expect(openings).toBeGreaterThan(2);
    },
  );

  it('recovers whole groups of writes while compactions remove overwritten values', async () => {
    const reasons: string[] = [];
    const { violations } = await new CrashEnumeration({
      seed: 6,
      operations: 120,
      longestValue: 30_000,
      ...sparsest,
      options: { memtableBytes: 60_000, scaling: 8, onCompaction: ({ reason }) => void reasons.push(reason) },
    }).run();
    expect(violations).toEqual([]);
    expect(reasons).toContain('garbage');
  });

  it('recovers all acknowledged writes when tryWriteAndSync writes and syncs a group in one call', async () => {
    const wrap = (fileSystem: FileSystem): FileSystem => withCombinedCalls(fileSystem, { syncs: true });
    const plan = { seed: 7, operations: 40, every: soak.on ? 1 : 7, subsets: 1, wrap };
    const { stats, violations } = await new CrashEnumeration(plan).run();
    expect(violations).toEqual([]);
    expect(stats.flushes).toBeGreaterThan(0);
  });

  it('leaves no gap in a kept log', async () => {
    const plan = { seed: 5, operations: 300, keepsLog: true, ...sparser };
    const { stats, violations } = await new CrashEnumeration(plan).run();
    expect(violations).toEqual([]);
    expect(stats.flushes).toBeGreaterThan(10);
  });

  // These tests check the crash enumeration itself: it must detect each planted fault.
  it('detects a planted bug: data that a failed sync left in the page cache is not rewritten', async () => {
    const plan = { seed: 4, operations: 60, failedSyncs: 17, every: 9, subsets: 1, ...large, wrap: withoutRewriting };
    const { violations } = await new CrashEnumeration(plan).run();
    expect(violations.length).toBeGreaterThan(0);
  });

  it('detects a planted bug: tryWriteAndSync does not sync', async () => {
    const wrap = (fileSystem: FileSystem): FileSystem => withCombinedCalls(fileSystem, { syncs: false });
    const { violations } = await new CrashEnumeration({ seed: 7, operations: 40, every: 3, subsets: 1, wrap }).run();
    expect(violations.length).toBeGreaterThan(0);
  });

  it.each<[string, (path: string) => boolean, Durability?]>([
    ['the log with durability none', (path) => path.endsWith('.log'), 'none'],
    ['the log with durability periodic', (path) => path.endsWith('.log'), 'periodic'],
    ['sorted runs with durability none', (path) => path.endsWith('.run'), 'none'],
    ['the log', (path) => path.endsWith('.log')],
    ['sorted runs', (path) => path.endsWith('.run')],
    ['value files', (path) => path.endsWith('.values')],
    ['the manifest', (path) => path.startsWith('manifest')],
    ['the directory', (path) => path === 'directory'],
  ])('detects a planted bug: the syncs of %s are skipped', async (_, skips, durability = 'group') => {
    const wrap = (fileSystem: FileSystem): FileSystem => withoutSync(fileSystem, skips);
    const enumeration = new CrashEnumeration({
      seed: 2,
      operations: 40,
      every: 3,
      subsets: 1,
      options: { durability },
      wrap,
    });
    const { violations } = await enumeration.run();
    expect(violations.length).toBeGreaterThan(0);
  });
});
