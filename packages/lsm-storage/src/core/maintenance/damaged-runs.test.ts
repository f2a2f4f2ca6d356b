import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { blocksOf, corruptInPlace, filesOf } from '../../testing/filled-store.ts';
import { ManualClock } from '../../testing/manual-clock.ts';
import { bytes, contentsOf, isSettled, openOn } from '../../testing/store.ts';
import { StorageError } from '../base/errors.ts';
import type { Jobs, StorageEngine } from '../index.ts';

const OPTIONS = { scaling: -1, slowdownRuns: 4, stopRuns: 4 };

/** Runs jobs on the calling thread. Compactions can be held at their start, or made to fail. */
class SteeredJobs implements Jobs {
  isHolding = false;
  /** The number of upcoming compactions that will fail with a full disk. */
  fullFor = 0;

  readonly run: Jobs['run'] = async (job, control, here) => {
    if (job.kind !== 'flush') {
      while (this.isHolding && !control.cancelled()) await setImmediate();
      if (this.fullFor-- > 0) throw new StorageError('DISK_FULL', 'no space');
    }
    return here();
  };

  async stop(): Promise<void> {}
}

async function openStore() {
  const [disk, jobs, clock] = [new CrashableFileSystem(), new SteeredJobs(), new ManualClock()];
  const store = await openOn(disk, OPTIONS, { jobs, clock });
  onTestFinished(() => {
    jobs.isHolding = false;
    return clock.until(store.close());
  });
  let keys = 0;
  const addRun = async (): Promise<void> => {
    await clock.until(store.put(bytes(`key${keys++}`), bytes('value')));
    await store.flush();
  };
  const corruptRuns = async (): Promise<string[]> => {
    const files = await filesOf(disk, '.run');
    for (const file of files) await corruptInPlace(disk, file, (await blocksOf(disk, file))[0]!.at + 8);
    return files;
  };
  return { store, jobs, clock, addRun, corruptRuns };
}

const settle = (store: StorageEngine): Promise<unknown> => store.settled().catch(() => undefined);

/** Opens a store with more runs than `stopRuns`. All runs are corrupted while a write waits for their compaction. */
async function stoppedStore() {
  const opened = await openStore();
  const { store, jobs, addRun, corruptRuns } = opened;
  jobs.isHolding = true;
  while (store.stats().runs <= OPTIONS.stopRuns) await addRun();
  const stopped = store.put(bytes('stopped'), bytes('value'));
  expect(await isSettled(stopped)).toBe(false);
  const files = await corruptRuns();
  jobs.isHolding = false;
  await opened.clock.until(stopped);
  await settle(store);
  return { ...opened, files };
}

describe('a store with a corrupted run', () => {
  it('merges the newer runs, so that they do not pile up, and keeps reporting the corruption', async () => {
    const { store, addRun, corruptRuns } = await openStore();
    await addRun();
    const [file = ''] = await corruptRuns();
    for (let run = 0; run < 12; run++) await addRun().then(() => settle(store));
    expect(store.stats()).toMatchObject({ runs: 2, compactionFailure: { file } });
    await store.cutOut(await store.lossOf(file));
    await store.settled();
    expect(store.stats()).toMatchObject({ runs: 1, compactionFailure: undefined });
    expect(contentsOf(store).size).toBe(12);
  });

  it('does not stall writes for a compaction that cannot succeed until the corruption is cut out', async () => {
    const { store, jobs, files } = await stoppedStore();
    jobs.isHolding = true;
    await store.flush();
    expect(await isSettled(store.put(bytes('losses'), bytes('value')))).toBe(true);
    jobs.isHolding = false;
    for (const file of files) await store.cutOut(await store.lossOf(file));
    await store.settled();
    expect(store.stats().runs).toBe(1);
  });

  it('still stops writes while too many newer runs wait for their merge', async () => {
    const { store, jobs, clock, addRun, corruptRuns } = await openStore();
    await addRun();
    await corruptRuns();
    await addRun().then(() => settle(store));
    jobs.isHolding = true;
    for (let run = 0; run < OPTIONS.stopRuns; run++) await addRun();
    const stopped = store.put(bytes('later'), bytes('value'));
    expect(await isSettled(stopped)).toBe(false);
    jobs.isHolding = false;
    await clock.until(stopped);
  });
});

describe('a store on a full disk', () => {
  it('does not stall a deletion for compactions that lack space', async () => {
    const { store, jobs, addRun } = await openStore();
    jobs.fullFor = Infinity;
    while (store.stats().runs <= OPTIONS.stopRuns) await addRun().then(() => settle(store));
    jobs.isHolding = true;
    await addRun();
    expect(await isSettled(store.delete(bytes('key0')))).toBe(true);
  });

  it('frees space for cutOut, as for any compaction', async () => {
    const { store, jobs, addRun, corruptRuns } = await openStore();
    await store.keptLog.begin('backup');
    await addRun();
    const loss = await store.lossOf((await corruptRuns())[0]!);
    await store.keptLog.segments('backup');
    jobs.fullFor = 1;
    await store.cutOut(loss);
    expect((await store.verify()).damage).toEqual([]);
  });
});
