import { describe, expect, it } from 'vitest';
import { CrashableFileSystem, seededRandom } from '../../contract/index.ts';
import {
  deleteKeys,
  filledScene,
  keyOf,
  marksOn,
  numbersBelow,
  sceneOn,
  tracesOn,
  valueOf,
} from '../../testing/erasure-scene.ts';
import { corruptInPlace, filesOf } from '../../testing/filled-store.ts';
import { bytes, codeOf, contentsOf, isSettled } from '../../testing/store.ts';
import { wrapFileSystem } from '../../testing/wrapped-file-system.ts';
import { type ErasureProgress, type ErasureReport, type FileSystem, type PurgeRule, StorageError } from '../index.ts';

const everyTenth = numbersBelow(60).map((n) => 10 * n + 2);
const kindsOf = ({ heldBy }: ErasureReport): string[] => [...new Set(heldBy.map(({ kind }) => kind))];
const dataFilesOf = async (disk: CrashableFileSystem): Promise<string[]> => [
  ...(await filesOf(disk, '.run')),
  ...(await filesOf(disk, '.values')),
];

describe('erase', () => {
  it('removes deleted and replaced keys and values from all files, durably', async () => {
    const { disk, engine, erase } = await filledScene();
    await deleteKeys(engine, everyTenth);
    await engine.deleteRange(bytes(keyOf(100)), bytes(keyOf(400)));
    for (const round of [1, 2]) await engine.put(bytes(keyOf(3)), bytes(valueOf(3, round)));
    const contents = contentsOf(engine);
    expect(await tracesOn(disk, contents)).toEqual(expect.arrayContaining(['<value3.0>', '<value3.1>', '<key200>']));
    expect(await erase()).toMatchObject({ complete: true, heldBy: [] });
    const after = disk.afterPowerLoss(seededRandom(1));
    expect(await tracesOn(after, contents)).toEqual([]);
    expect(contentsOf((await sceneOn(after)).engine)).toEqual(contents);
  });

  it('removes the newest log segment after its flush, even if no later write has started a new segment', async () => {
    const { disk, engine, erase } = await sceneOn(new CrashableFileSystem());
    await engine.put(bytes(keyOf(1)), bytes(valueOf(1)));
    await deleteKeys(engine, [1]);
    await engine.flush();
    expect(await marksOn(disk)).toContain('<value1.0>');
    await erase();
    expect([...(await marksOn(disk))]).toEqual([]);
  });

  it('completes on a store that was never written', async () => {
    const { disk, engine, erase } = await sceneOn(new CrashableFileSystem());
    const [report] = await Promise.all([erase(), engine.put(bytes('a'), bytes('b'))]);
    expect(report.complete).toBe(true);
    await engine.close();
    expect([...contentsOf((await sceneOn(disk)).engine)]).toEqual([['a', 'b']]);
  });

  it('removes expired values, and keeps a tombstone with metadata until the purge rules allow its removal', async () => {
    let rules: PurgeRule[] = [];
    const purge = { versionAt: { offset: 0, length: 1 }, rules: () => rules };
    const { disk, clock, engine, erase } = await filledScene(300, { purge });
    const key = bytes(keyOf(3));
    await engine.put(key, bytes(valueOf(3, 1)), { meta: Uint8Array.of(5), deadline: clock.now() + 1000 });
    await erase();
    clock.advance(1000);
    await erase();
    expect(await tracesOn(disk, contentsOf(engine))).toEqual(['<key3>']);
    expect((await erase()).bytesWritten).toBe(0);
    rules = [{ from: bytes(''), to: undefined, upTo: Uint8Array.of(5) }];
    await erase();
    expect(await tracesOn(disk, contentsOf(engine))).toEqual([]);
  });

  it('rewrites only the files around a few deleted keys', async () => {
    const { disk, engine, erase } = await filledScene();
    const before = await dataFilesOf(disk);
    await deleteKeys(engine, [1, 598]);
    await erase();
    const after = await dataFilesOf(disk);
    expect(before.length).toBeGreaterThan(10);
    expect(before.filter((name) => !after.includes(name))).toHaveLength(2);
  });

  it('rewrites no file for new keys and keys in `except`, also after a restart', async () => {
    const { disk, engine, erase } = await filledScene();
    await engine.put(bytes('record'), bytes('first'));
    await deleteKeys(engine, everyTenth);
    await erase();
    await engine.close();
    const before = await dataFilesOf(disk);
    const again = await sceneOn(disk, {});
    await again.engine.put(bytes('record'), bytes('second'));
    await again.engine.put(bytes('1300 new'), bytes('new'));
    const report = await again.erase({ except: [{ from: bytes('r'), to: undefined }] });
    expect(await dataFilesOf(disk)).toEqual(expect.arrayContaining(before));
    expect(report.complete).toBe(true);
  });

  it('is cancelled by close() between two steps of erasing the manifest', async () => {
    const { disk, engine } = await filledScene();
    await engine.close();
    let steps = 0;
    let closed: Promise<void> | undefined;
    const erase = async (): Promise<boolean> => {
      if (++steps === 3) closed = again.engine.close();
      return steps < 100;
    };
    const again = await sceneOn(disk, {}, { wrapManifest: (inner) => Object.assign(inner, { erase }) });
    await expect(again.erase()).rejects.toMatchObject({ code: 'CLOSED' });
    await closed;
    expect(steps).toBe(3);
  });

  it('does not repeat the finished steps of an aborted pass', async () => {
    const { disk, engine, erase } = await filledScene(600, { separateBytes: 1000 });
    await deleteKeys(engine, everyTenth);
    const before = await dataFilesOf(disk);
    const controller = new AbortController();
    const onProgress = ({ share }: ErasureProgress): void =>
      void (share > 0.4 && controller.abort(new Error('enough')));
    await expect(erase({ signal: controller.signal, onProgress })).rejects.toThrow('enough');
    expect(engine.stats().compactionFailure).toBeUndefined();
    await engine.close();
    const written = (await dataFilesOf(disk)).filter((name) => !before.includes(name));
    const again = await sceneOn(disk, { separateBytes: 1000 });
    await again.erase();
    const kept = (await dataFilesOf(disk)).filter((name) => written.includes(name));
    expect(kept.length).toBeGreaterThan(written.length / 2);
    expect(await tracesOn(disk, contentsOf(again.engine))).toEqual([]);
  });

  it('does not erase later deletions when it resumes from an earlier cut', async () => {
    const { engine, erase } = await filledScene();
    const { cut } = await erase();
    await deleteKeys(engine, everyTenth);
    await engine.flush();
    expect(await erase({ cut })).toEqual({ complete: true, heldBy: [], cut, bytesWritten: 0 });
  });

  it('reports its stages in order, with a progress that rises to 1', async () => {
    const { engine, erase } = await filledScene();
    await deleteKeys(engine, everyTenth);
    const reports: ErasureProgress[] = [];
    const { bytesWritten } = await erase({ onProgress: (progress) => reports.push(progress) });
    expect([...new Set(reports.map(({ stage }) => stage))]).toEqual(['log', 'runs', 'values', 'files']);
    const shares = reports.map(({ share }) => share);
    expect(shares).toEqual(shares.toSorted((left, right) => left - right));
    expect(reports.at(-1)).toMatchObject({ share: 1, bytesWritten });
  });

  it.each([{ pace: 'fast' }, { waitMs: -1 }, { cut: { sequence: 9, segment: 1 } }, { except: [{}] }, { prefix: 'a' }])(
    'refuses the options %j',
    async (options) => {
      const { engine } = await sceneOn(new CrashableFileSystem());
      expect(await codeOf(() => engine.erase(options as never))).toBe('INVALID_ARGUMENT');
    },
  );
});

describe('the pace of erase', () => {
  async function largeScene(): ReturnType<typeof sceneOn> {
    const scene = await sceneOn(new CrashableFileSystem(), { memtableBytes: 8 << 20 });
    const value = new Uint8Array(100_000);
    await scene.engine.batch(numbersBelow(20).map((n) => ({ type: 'put', key: bytes(keyOf(n)), value })));
    await scene.engine.flush();
    await deleteKeys(scene.engine, [5]);
    return scene;
  }

  it('is about 4 MiB a second in the background', async () => {
    const { clock, engine } = await largeScene();
    const [start, erasing] = [clock.now(), engine.erase()];
    while (!(await isSettled(erasing))) clock.advance(20);
    expect(clock.now() - start).toBeGreaterThan(700);
    expect(clock.now() - start).toBeLessThan(1500);
  });

  it('rises with the write rate', async () => {
    const { clock, engine } = await largeScene();
    const [start, erasing] = [clock.now(), engine.erase()];
    while (clock.sleeping === 0) await isSettled(erasing);
    await engine.put(bytes('large'), new Uint8Array(7 << 20));
    while (!(await isSettled(erasing))) clock.advance(20);
    expect(clock.now() - start).toBeLessThan(600);
  });

  it('rises when another call with the pace `full` is waiting', async () => {
    const { clock, engine, erase } = await largeScene();
    const slow = engine.erase();
    while (clock.sleeping === 0) await isSettled(slow);
    const fast = erase();
    clock.advance(200);
    expect(await Promise.all([slow, fast])).toMatchObject([{ complete: true }, { complete: true }]);
  });

  it('does not keep close() from cancelling the pass', async () => {
    const { clock, engine } = await largeScene();
    const erasing = codeOf(() => engine.erase());
    while (clock.sleeping === 0) await isSettled(erasing);
    const closing = engine.close();
    clock.advance(200);
    await closing;
    expect(await erasing).toBe('CLOSED');
  });
});

describe('the obstacles of erase', () => {
  it('include the files that a reader holds, and erase completes if the reader is released during the wait', async () => {
    const { disk, clock, engine, erase } = await filledScene();
    const snapshot = engine.snapshot();
    await deleteKeys(engine, everyTenth);
    const held = await erase();
    expect([held.complete, kindsOf(held)]).toEqual([false, ['reader']]);
    expect(snapshot.getSync(bytes(keyOf(2)))).toEqual(bytes(valueOf(2)));
    const onProgress = ({ heldBy }: ErasureProgress): void => void (heldBy.length > 0 && snapshot.release());
    const erasing = erase({ cut: held.cut, waitMs: 60_000, onProgress });
    while (!(await isSettled(erasing))) clock.advance(20);
    expect((await erasing).complete).toBe(true);
    expect(await tracesOn(disk, contentsOf(engine))).toEqual([]);
  });

  it.each(['.run', '.values', '.log'])(
    'include a %s file whose removal fails, which erase removes later',
    async (suffix) => {
      let isRefusing = false;
      const wrap = (inner: FileSystem): FileSystem =>
        wrapFileSystem(inner, () => ({}), {
          remove: (path) =>
            isRefusing && path.endsWith(suffix)
              ? Promise.reject(new StorageError('IO_ERROR', 'EPERM'))
              : inner.remove(path),
        });
      const { disk, engine, erase } = await filledScene(300, {}, { wrapFileSystem: wrap });
      await deleteKeys(engine, [3, 4]);
      isRefusing = true;
      const held = await erase();
      expect(kindsOf(held)).toEqual(['not-removed']);
      expect(held.heldBy[0]?.path).toContain(suffix);
      isRefusing = false;
      expect((await erase({ cut: held.cut })).complete).toBe(true);
      expect(await tracesOn(disk, contentsOf(engine))).toEqual([]);
    },
  );

  it('include checkpoints, kept logs and lost files, which erase does not remove', async () => {
    const { disk, engine, erase } = await filledScene(100);
    await engine.keptLog.begin('follower');
    await engine.checkpoint('nightly');
    disk.place('0000000002.log.1.lost', bytes('old'));
    await deleteKeys(engine, [3]);
    const { heldBy } = await erase();
    expect(heldBy.map(({ kind, path }) => `${kind} ${path}`)).toEqual([
      'lost-file 0000000002.log.1.lost',
      'checkpoint checkpoints/nightly',
      'kept-log kept/follower',
    ]);
    for (const { path } of heldBy) expect(await disk.exists(path)).toBe(true);
  });

  it('include a corrupted file', async () => {
    const { disk, engine, erase } = await filledScene();
    const [file = ''] = await filesOf(disk, '.run');
    await corruptInPlace(disk, file, 100);
    await deleteKeys(engine, everyTenth);
    expect(await erase()).toMatchObject({ complete: false, heldBy: [{ kind: 'corruption', path: file }] });
  });

  it('include no-room on a full disk, but erase needs only a fraction of the store size as free space', async () => {
    let free = 10_000_000;
    const { disk, engine, erase } = await filledScene(2000, {}, { freeBytes: () => free });
    await deleteKeys(engine, [3, 900, 1800]);
    free = 9000;
    expect(kindsOf(await erase())).toEqual(['no-room']);
    free = 70_000;
    expect((await erase()).complete).toBe(true);
    expect(await tracesOn(disk, contentsOf(engine))).toEqual([]);
  });
});
