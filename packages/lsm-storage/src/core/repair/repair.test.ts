import { describe, expect, it } from 'vitest';
import { CrashableFileSystem, seededRandom } from '../../contract/index.ts';
import { giveVersion } from '../../testing/file-versions.ts';
import {
  closedStore,
  damage,
  filesOf,
  FILLED_OPTIONS,
  filledStore,
  repairOn,
  valueOfKey,
  writeRound,
} from '../../testing/filled-store.ts';
import { soak } from '../../testing/soak.ts';
import { bytes, codeOf, contentsOf, openOn } from '../../testing/store.ts';
import { wrapFileSystem } from '../../testing/wrapped-file-system.ts';
import { StorageError } from '../base/errors.ts';
import { runFileName, valueFileName } from '../io/file-names.ts';

/** The power is cut at every n-th disk call. A soak run tries every call. */
const EVERY = soak.on ? 1 : 3;

async function contentsOn(disk: CrashableFileSystem): Promise<Map<string, string>> {
  const engine = await openOn(disk, FILLED_OPTIONS);
  const contents = contentsOf(engine);
  expect((await engine.verify()).damage).toEqual([]);
  await engine.close();
  return contents;
}

/** The expected contents if `round` is lost, and if the value file of the round `valuesOf` is lost. */
async function expectedWithout(round: number | undefined, valuesOf?: number): Promise<Map<string, string>> {
  const contents = new Map<string, string>();
  for (let each = 0; each < 4; each++) {
    if (each === round) continue;
    const written = new Map<string, string>();
    const never = { put: async () => undefined, delete: async () => undefined };
    await writeRound(never as never, each, written);
    for (const [key, value] of written) if (each !== valuesOf || !key.endsWith('0')) contents.set(key, value);
    contents.delete(`key${String(20 * each + 7).padStart(4, '0')}`);
  }
  return contents;
}

describe('repair', { timeout: soak.timeout }, () => {
  it('rebuilds a missing manifest', async () => {
    const { disk, contents } = await closedStore();
    const pages = disk.clone();
    await disk.remove('manifest.db');
    expect(await codeOf(() => openOn(disk.clone(), FILLED_OPTIONS))).toBe('CORRUPTION');
    const report = await repairOn(disk);
    expect(report).toEqual({ runs: 3, valueFiles: 3, entries: 119, lostFiles: [], reasons: {}, entriesDropped: 0 });
    expect(await contentsOn(disk)).toEqual(contents);
    const state = async (of: CrashableFileSystem): Promise<unknown> => {
      const { runs, valueFiles, runEntries, durableSequence, flushedSequence } = (
        await openOn(of, FILLED_OPTIONS)
      ).stats();
      return { runs, valueFiles, runEntries, durableSequence, flushedSequence };
    };
    expect(await state(disk)).toEqual(await state(pages));
  });

  it('rebuilds a manifest that is damaged at any offset, and sets the old one aside', async () => {
    const { disk, contents } = await closedStore();
    const whole = disk.contents('manifest.db');
    for (let at = 0; at < whole.length; at += 8001) {
      const harmed = disk.clone();
      damage(harmed, 'manifest.db', at);
      const damaged = harmed.contents('manifest.db');
      const report = await repairOn(harmed);
      expect(report).toMatchObject({ runs: 3, lostFiles: ['manifest.db.1.lost'] });
      expect(harmed.contents('manifest.db.1.lost')).toEqual(damaged);
      expect(await contentsOn(harmed)).toEqual(contents);
    }
  });

  it('leaves a store that accepts new writes and does not reuse the numbers of lost files', async () => {
    const { disk, contents } = await closedStore();
    damage(disk, runFileName(3));
    damage(disk, valueFileName(6));
    await disk.remove('manifest.db');
    await repairOn(disk);
    const engine = await openOn(disk, FILLED_OPTIONS);
    await writeRound(engine, 9, contents);
    await engine.flush();
    const numbers = (await filesOf(disk, '.run')).map((name) => Number.parseInt(name, 10));
    expect(numbers.filter((number) => number > 6)).not.toEqual([]);
    expect(numbers).not.toContain(3);
    expect(numbers).not.toContain(6);
    await engine.close();
    expect((await contentsOn(disk)).get('key0200')).toBe(valueOfKey('key0200', 9));
  });

  it.each([0, 1])('sets a damaged run aside and keeps all other data (round %i)', async (round) => {
    const { disk } = await closedStore();
    const run = runFileName(1 + 2 * round);
    const values = valueFileName(2 + 2 * round);
    // Some of these offsets lie in the format version of the header.
    for (const at of [3, 6, 7, 40, undefined, disk.contents(run).length - 3]) {
      const harmed = disk.clone();
      damage(harmed, run, at);
      const report = await repairOn(harmed);
      expect(report).toMatchObject({ runs: 2, valueFiles: 2, entries: round === 0 ? 80 : 79, entriesDropped: 0 });
      // The value file is set aside too, because its values may still be useful.
      expect([...report.lostFiles].sort()).toEqual([`${run}.1.lost`, `${values}.1.lost`, 'manifest.db.1.lost'].sort());
      expect(await contentsOn(harmed)).toEqual(await expectedWithout(round));
      for (const lost of report.lostFiles) expect(await harmed.exists(lost)).toBe(true);
    }
  });

  it('recovers the entries of a damaged run from the log, if the log still has them', async () => {
    const { disk, contents } = await closedStore();
    damage(disk, runFileName(5));
    expect(await repairOn(disk)).toMatchObject({ runs: 2, entries: 79 });
    expect(await contentsOn(disk)).toEqual(contents);
  });

  it.each([
    ['run', runFileName(3)],
    ['value file', valueFileName(4)],
  ])('sets an unreadable %s aside, and reports the reason', async (_, path) => {
    const { disk } = await closedStore();
    const reason = `reading ${path}: EIO`;
    disk.observe((call) => {
      if (call.operation === 'read' && call.path === path) throw new StorageError('IO_ERROR', reason);
      return undefined;
    });
    const report = await repairOn(disk);
    disk.observe(undefined);
    expect(report.lostFiles).toContain(`${path}.1.lost`);
    expect(report.reasons[`${path}.1.lost`]).toBe(reason);
    expect(Object.keys(report.reasons)).toEqual(report.lostFiles);
    expect(await contentsOn(disk)).toEqual(
      await (path.endsWith('.run') ? expectedWithout(1) : expectedWithout(undefined, 1)),
    );
  });

  it('reports the location of damage', async () => {
    const { disk } = await closedStore();
    damage(disk, runFileName(3), 6);
    const { reasons } = await repairOn(disk);
    expect(reasons).toEqual({
      [`${runFileName(3)}.1.lost`]: `${runFileName(3)} is corrupted at byte 0: the checksum of the file header is wrong`,
      [`${valueFileName(4)}.1.lost`]: 'no live run points to it',
      'manifest.db.1.lost': 'it was replaced by a manifest rebuilt from the files',
    });
  });

  it('fails with UNSUPPORTED_FORMAT on another format version, and moves no file', async () => {
    const { disk } = await closedStore();
    giveVersion(disk, runFileName(3), 4);
    const before = await disk.list('');
    expect(await codeOf(() => repairOn(disk))).toBe('UNSUPPORTED_FORMAT');
    expect((await disk.list('')).filter((name) => !name.startsWith('manifest.db.new'))).toEqual(before);
  });

  it.each([0, 1, 2])('drops the entries whose value file is damaged or lost (round %i)', async (round) => {
    const { disk } = await closedStore();
    const run = runFileName(1 + 2 * round);
    const values = valueFileName(2 + 2 * round);
    for (const harm of ['damage', 'loss'] as const) {
      const harmed = disk.clone();
      if (harm === 'damage') damage(harmed, values);
      else await harmed.remove(values);
      const report = await repairOn(harmed);
      expect(report).toMatchObject({ runs: 3, valueFiles: 2, entries: 115, entriesDropped: 4 });
      const lost = harm === 'damage' ? [values, run, 'manifest.db'] : [run, 'manifest.db'];
      expect(report.lostFiles).toEqual(lost.map((name) => `${name}.1.lost`));
      expect(await contentsOn(harmed)).toEqual(await expectedWithout(undefined, round));
    }
  });

  it('keeps the output of a compaction that was not committed, or whose inputs were not removed yet', async () => {
    for (const committed of [false, true]) {
      const { disk, contents } = await closedStore();
      const engine = await openOn(disk, FILLED_OPTIONS, {
        wrapFileSystem: (fileSystem) => wrapFileSystem(fileSystem, () => ({}), { remove: async () => undefined }),
        wrapManifest: (manifest) => ({
          load: () => manifest.load(),
          pageKeys: (run) => manifest.pageKeys(run),
          page: (run, page) => manifest.page(run, page),
          commit: async (edit) => {
            if (!committed && edit.removedRuns.length > 0) throw new Error('cut short');
            await manifest.commit(edit);
          },
          copyTo: (path) => manifest.copyTo(path),
          openCopy: (path) => manifest.openCopy(path),
          close: () => manifest.close(),
        }),
      });
      expect(await codeOf(() => engine.compact())).toBe(committed ? undefined : 'POISONED');
      await engine.close();
      // There are four inputs and their output. If the output was committed, a second pass has relocated values into one more run.
      expect(await filesOf(disk, '.run')).toHaveLength(committed ? 6 : 5);
      await disk.remove('manifest.db');
      disk.place('1700000000.run', bytes('of others'));
      const report = await repairOn(disk);
      await disk.remove('1700000000.run');
      expect(report).toMatchObject({ runs: 1, lostFiles: [], entriesDropped: 0 });
      expect(await contentsOn(disk)).toEqual(contents);
      expect(await filesOf(disk, '.run')).toHaveLength(1);
      expect(await codeOf(() => contentsOn(disk))).toBe(undefined);
    }
  });

  it('keeps the inputs of a compaction whose output is damaged', async () => {
    const { disk, contents } = await closedStore();
    const before = disk.clone();
    const engine = await openOn(disk, FILLED_OPTIONS);
    await engine.compact();
    await engine.close();
    const [outcome] = await filesOf(disk, '.run');
    before.place(outcome!, disk.contents(outcome!));
    damage(before, outcome!);
    expect((await repairOn(before)).lostFiles).toContain(`${outcome}.1.lost`);
    expect(await contentsOn(before)).toEqual(contents);
  });

  it('creates a log if none is left, and keeps range deletions', async () => {
    const { disk, engine, contents } = await filledStore();
    await engine.deleteRange(bytes('key0000'), bytes('key0030'));
    for (const key of contents.keys()) if (key < 'key0030') contents.delete(key);
    await engine.flush();
    await engine.close();
    for (const name of [...(await filesOf(disk, '.log')), 'manifest.db']) await disk.remove(name);
    expect(await repairOn(disk)).toMatchObject({ runs: 4, entriesDropped: 0 });
    expect(await contentsOn(disk)).toEqual(contents);
    const again = await openOn(disk, FILLED_OPTIONS);
    await again.put(bytes('key0000'), bytes('new'));
    await again.close();
    expect(await contentsOn(disk)).toEqual(new Map([['key0000', 'new'], ...contents]));
  });

  it('can be repeated after a power loss while it creates the log', async () => {
    const { disk, engine, contents } = await filledStore();
    await engine.flush();
    await engine.close();
    for (const name of [...(await filesOf(disk, '.log')), 'manifest.db']) await disk.remove(name);
    disk.observe(({ operation, path }) => {
      return operation === 'create' && path.includes('.log') ? 'power-loss' : undefined;
    });
    await expect(repairOn(disk)).rejects.toThrow('the power is gone');
    const found = disk.clone();
    await repairOn(found);
    expect(await contentsOn(found)).toEqual(contents);
  });

  it('ignores obsolete segments', async () => {
    const { disk, engine, contents } = await filledStore();
    const first = (await filesOf(disk, '.log'))[0]!;
    const early = new CrashableFileSystem();
    const start = await openOn(early, FILLED_OPTIONS);
    await start.put(bytes('a'), bytes('old'));
    const stale = early.contents('0000000001.log');
    await start.close();
    await engine.close();
    // There is a gap between the first segment and the oldest one that the store still needs.
    expect(first > '0000000002.log').toBe(true);
    disk.place('0000000001.log', stale);
    await disk.remove('manifest.db');
    await repairOn(disk);
    expect(await contentsOn(disk)).toEqual(contents);
  });

  it.each([
    ['1700000000.log', 'my own'],
    ['1700000000.log', ''],
    ['1700000000.run', 'my own'],
    ['1700000000.run', ''],
    ['1700000000.values', 'my own'],
    ['1700000000.values', ''],
  ])('does not touch the foreign file %s that contains %j', async (name, content) => {
    const { disk, engine, contents } = await filledStore();
    await engine.flush();
    await engine.close();
    disk.place(name, bytes(content));
    await disk.remove('manifest.db');
    expect((await repairOn(disk)).lostFiles).toEqual([]);
    expect(await contentsOn(disk)).toEqual(contents);
    expect(disk.contents(name)).toEqual(bytes(content));
  });

  it('does not mistake a foreign 0000000000.log for a segment', async () => {
    const disk = new CrashableFileSystem();
    const engine = await openOn(disk, FILLED_OPTIONS);
    await engine.put(bytes('key'), bytes('value'));
    await engine.close();
    disk.place('0000000000.log', bytes('my own'));
    await disk.remove('manifest.db');
    await repairOn(disk);
    expect(await contentsOn(disk)).toEqual(new Map([['key', 'value']]));
  });

  it('does not hide a missing log segment, so that open() still rejects the store', async () => {
    const { disk } = await closedStore();
    const engine = await openOn(disk, FILLED_OPTIONS);
    await engine.put(bytes('later'), bytes('v'));
    await engine.close();
    const segments = await filesOf(disk, '.log');
    expect(segments).toHaveLength(3);
    await disk.remove(segments[1]!);
    await repairOn(disk);
    await expect(openOn(disk, FILLED_OPTIONS)).rejects.toMatchObject({
      file: segments[1],
      what: 'the segment is missing',
    });
  });

  it('yields an empty store if all keys were deleted and no run is left', async () => {
    const { disk, engine } = await filledStore();
    await engine.deleteRange(bytes(''), undefined);
    await engine.compact();
    await engine.close();
    expect(await filesOf(disk, '.run')).toEqual([]);
    await disk.remove('manifest.db');
    expect(await repairOn(disk)).toMatchObject({ runs: 0, entries: 0 });
    expect(await contentsOn(disk)).toEqual(new Map());
  });

  it('keeps the later data if a run is damaged and its log segment is gone', async () => {
    const { disk } = await closedStore();
    damage(disk, runFileName(5));
    await disk.remove((await filesOf(disk, '.log'))[0]!);
    expect(await repairOn(disk)).toMatchObject({ runs: 2, entries: 79 });
    expect(await contentsOn(disk)).toEqual(await expectedWithout(2));
  });

  it('can be repeated after a power loss at any disk call, and loses no further data', {
    tags: 'thorough',
  }, async () => {
    const { disk } = await closedStore();
    damage(disk, runFileName(3));
    damage(disk, valueFileName(2));
    damage(disk, 'manifest.db', 5);
    const files = async (of: CrashableFileSystem): Promise<string[]> => (await of.list('')).filter((n) => n !== 'LOCK');
    const uncut = disk.clone();
    await repairOn(uncut);
    const expected = await contentsOn(uncut);
    let crashAt = 1;
    for (; ; crashAt += EVERY) {
      const crashing = disk.clone();
      let calls = 0;
      crashing.observe(({ operation }) => {
        if (operation === 'read' || operation === 'open' || operation === 'close') return undefined;
        return ++calls === crashAt ? 'power-loss' : undefined;
      });
      if ((await codeOf(() => repairOn(crashing))) === undefined) break;
      for (let seed = 0; seed < 3; seed++) {
        const found = crashing.afterPowerLoss(seededRandom(seed));
        // Opening the store before the second repair either fails or finds the repaired contents.
        const between = found.clone();
        const opened = await openOn(between, FILLED_OPTIONS).catch(() => undefined);
        if (opened !== undefined) expect(contentsOf(opened)).toEqual(expected);
        await opened?.close();
        for (const each of opened === undefined ? [found, between] : [found]) {
          await repairOn(each);
          expect(await contentsOn(each)).toEqual(expected);
          const lost = (await files(each)).filter((name) => name.endsWith('.lost'));
          for (const name of [runFileName(3), valueFileName(2)]) expect(lost).toContain(`${name}.1.lost`);
        }
      }
    }
    expect(crashAt).toBeGreaterThan(20);
  });

  it('fails with LOCKED on an open store, and with NOT_FOUND on an empty directory', async () => {
    const { disk, engine } = await filledStore();
    expect(await codeOf(() => repairOn(disk))).toBe('LOCKED');
    await engine.close();
    const empty = new CrashableFileSystem();
    expect(await codeOf(() => repairOn(empty))).toBe('NOT_FOUND');
    expect(await empty.list('')).toEqual([]);
  });

  it('does not change the contents of an intact store, however often it runs', async () => {
    const { disk, contents } = await closedStore();
    for (let time = 1; time < 4; time++) {
      const report = await repairOn(disk);
      expect(report).toMatchObject({ runs: 3, entries: 119, lostFiles: [`manifest.db.${time}.lost`] });
      expect(await contentsOn(disk)).toEqual(contents);
    }
  });
});
