/**
 * Erases deleted and replaced data from all files of the store. A pass stores no position: each step finds its
 * remaining work in the files, so the next pass goes on where an interrupted one ended.
 */

import { CorruptionError, isDiskFull } from '../base/errors.ts';
import { storeBytesOf } from '../compaction/working-space.ts';
import { bytesOf } from '../manifest/run-outline.ts';
import { eraseManifest } from './erase-manifest.ts';
import { type EraseOptions, type ErasureObstacle, type ErasureReport, resolveEraseOptions } from './erase-options.ts';
import { type ErasureDependencies, ErasurePass, POLL_MS } from './erasure-pass.ts';
import { findLeftovers, type IsReplaced } from './leftovers.ts';
import { mergeOldRuns } from './merge-old-runs.ts';
import { relocateValues } from './relocate-values.ts';
import { rewriteOldestRun } from './rewrite-oldest-run.ts';

/** The steps of a pass, in their order. */
export interface ErasureSteps {
  retireLog(pass: ErasurePass): Promise<void>;
  mergeRuns(pass: ErasurePass): Promise<void>;
  rewriteOldest(pass: ErasurePass): Promise<void>;
  relocateValues(pass: ErasurePass): Promise<void>;
  findLeftovers(pass: ErasurePass, isReplaced: IsReplaced): Promise<ErasureObstacle[]>;
  eraseManifest(pass: ErasurePass): Promise<void>;
}

/** The kinds of obstacles that disappear without an operator's action. */
const TEMPORARY: ReadonlySet<ErasureObstacle['kind']> = new Set(['reader', 'checkpoint', 'kept-log']);
/** The first wait for readers to release old files. It is short because most readers finish quickly; later waits grow. */
const FIRST_PAUSE_MS = 10;
const SHARES = { log: 0.02, rewrites: 0.96 };

export class Erasure {
  /** The simulator replaces single steps, to prove that its checker detects each skipped step. */
  readonly steps: ErasureSteps = {
    retireLog,
    mergeRuns: mergeOldRuns,
    rewriteOldest: rewriteOldestRun,
    relocateValues,
    findLeftovers,
    eraseManifest,
  };
  readonly #use: ErasureDependencies;
  /** Settles when all earlier passes have ended. Never rejects. */
  #last: Promise<unknown> = Promise.resolve();
  /** The number of running and waiting passes at full pace. */
  #hurried = 0;

  constructor(dependencies: ErasureDependencies) {
    this.#use = dependencies;
  }

  async erase(given: EraseOptions): Promise<ErasureReport> {
    const { store, underWay } = this.#use;
    const { flushedSequence: sequence, oldestSegment: segment } = store.position;
    const options = resolveEraseOptions(given, { sequence, segment });
    const pass = new ErasurePass(this.#use, options, () => this.#hurried > 0);
    const earlier = this.#last;
    const report = underWay.during(async () => {
      this.#hurried += Number(options.isFullPace);
      try {
        await pass.until(earlier);
        return await this.#run(pass);
      } finally {
        this.#hurried -= Number(options.isFullPace);
      }
    });
    this.#last = Promise.allSettled([earlier, report]).then(() => undefined);
    return report;
  }

  async #run(pass: ErasurePass): Promise<ErasureReport> {
    const { store } = this.#use;
    pass.begin('log', SHARES.log);
    if (pass.cut !== undefined || (await noting(pass, () => this.steps.retireLog(pass)))) {
      pass.cut ??= { sequence: store.position.flushedSequence, segment: store.position.oldestSegment };
      const runsShare = (SHARES.rewrites * bytesOf(store.runs)) / Math.max(1, storeBytesOf(store));
      pass.begin('runs', SHARES.log + 0.75 * runsShare);
      await noting(pass, () => this.steps.mergeRuns(pass));
      pass.begin('runs', SHARES.log + runsShare);
      await noting(pass, () => this.steps.rewriteOldest(pass));
      pass.begin('values', SHARES.log + SHARES.rewrites);
      await noting(pass, () => this.steps.relocateValues(pass));
      pass.begin('files', 1);
      await this.#awaitRemovals(pass);
    }
    const { heldBy, cut, bytesWritten } = pass;
    if (heldBy.length === 0) pass.report(1);
    pass.check();
    return { complete: heldBy.length === 0, heldBy, cut, bytesWritten };
  }

  /** The manifest keeps the index of a run while a reader uses it, so the manifest is erased after the last reader. */
  async #awaitRemovals(pass: ErasurePass): Promise<void> {
    const isReplaced = await takeStock(pass);
    let lasting = pass.heldBy;
    let isManifestDue = true;
    for (let waitedMs = 0; ;) {
      const leftovers = await this.steps.findLeftovers(pass, isReplaced);
      if (isManifestDue && !leftovers.some(({ kind }) => kind === 'reader')) {
        isManifestDue = false;
        pass.heldBy = lasting;
        await noting(pass, () => this.steps.eraseManifest(pass));
        lasting = pass.heldBy;
        // Check again, because a checkpoint may have copied the old manifest meanwhile.
        continue;
      }
      pass.heldBy = [...lasting, ...leftovers];
      const mayComplete = pass.heldBy.every(({ kind }) => TEMPORARY.has(kind));
      if (leftovers.length === 0 || !(mayComplete || isManifestDue) || waitedMs >= pass.options.waitMs) return;
      pass.report(0);
      const pauseMs = Math.min(Math.max(FIRST_PAUSE_MS, waitedMs), POLL_MS, pass.options.waitMs - waitedMs);
      await pass.pause(pauseMs);
      waitedMs += pauseMs;
    }
  }
}

async function retireLog(pass: ErasurePass): Promise<void> {
  const { store, maintenance, logged } = pass.use;
  const { counts } = maintenance.flusher;
  await pass.until(logged());
  // Check the free space first, because a flush that fills the disk would use up the reserve and delete the logs kept for backups.
  pass.assertFree(store.current.active.bytes);
  const before = counts.flushedBytes;
  await pass.until(maintenance.retireLog());
  pass.bytesWritten += counts.flushedBytes - before;
}

/**
 * Returns a test for the files that the rewrites have replaced. It waits for running jobs, so that their new files are
 * not mistaken for replaced ones.
 */
async function takeStock(pass: ErasurePass): Promise<IsReplaced> {
  const { store, maintenance } = pass.use;
  let [end, live] = [0, new Set<number>()];
  await pass.rewrite(() => {
    [end, live] = [store.nextFileNumber, new Set(store.files.all().map((file) => file.description.number))];
    return undefined;
  });
  await pass.until(Promise.allSettled([maintenance.flusher.attempt]));
  return (number) => number < end && !live.has(number) && store.files.get(number) === undefined;
}

/** Runs a step. If a full disk or corruption stops it, this adds the obstacle to the pass and returns false. */
async function noting(pass: ErasurePass, step: () => Promise<void>): Promise<boolean> {
  try {
    await step();
    return true;
  } catch (error) {
    pass.check();
    const obstacle = obstacleOf(error);
    if (!pass.heldBy.some(({ kind, path }) => kind === obstacle.kind && path === obstacle.path)) {
      pass.heldBy = [...pass.heldBy, obstacle];
    }
    return false;
  }
}

function obstacleOf(error: unknown): ErasureObstacle {
  if (error instanceof CorruptionError) {
    return { kind: 'corruption', path: error.file, message: `${error.message}: repair the file first`, error };
  }
  if (!isDiskFull(error)) throw error;
  return {
    kind: 'no-room',
    path: '',
    message: `the disk is too full for the erasure (${error.message}): free disk space`,
    error,
  };
}
