/**
 * Rebuilds the manifest from the runs and value files, which describe themselves, like LevelDB's `RepairDB`. Use it if
 * the manifest or some of those files are lost or damaged. Damaged files are renamed to `*.lost`, never removed.
 *
 * The new manifest replaces the old one as the last step, so a repair can be repeated after a crash. If a run is lost,
 * older versions of its keys reappear, including deleted ones, so compare the store with its replicas if it has any.
 * The log is left unchanged. If it is damaged too, open the store with `recovery: 'point-in-time'`.
 */

import { isDamage, isIoError, StorageError } from '../base/errors.ts';
import type { BlockFileName } from '../block-file/block-file.ts';
import { sealedSegment } from '../commit-log/segment-file.ts';
import { endsAfter, keyAfter } from '../entries/key-ranges.ts';
import {
  companionsOf,
  highestFileNumber,
  LOCK_FILE,
  MANIFEST_FILE,
  NEW_MANIFEST_FILE,
  obsoleteRunNumbers,
  runFileName,
  runNumbers,
  segmentFileName,
  segmentNumbers,
  valueFileName,
  valueFileNumbers,
} from '../io/file-names.ts';
import { replaceFile } from '../io/with-file.ts';
import type {
  AddedRun,
  Manifest,
  ManifestEdit,
  ManifestPosition,
  RunDescription,
  ValueFileDescription,
} from '../ports/manifest.ts';
import type { FilePorts } from '../ports/storage-ports.ts';
import { isOwn } from '../recovery/find-files.ts';
import { freeLostName } from '../recovery/set-aside.ts';
import { describeRun } from '../sorted-run/describe-run.ts';
import { readRanges } from '../sorted-run/ranges-block.ts';
import { runFile } from '../sorted-run/run-footer.ts';
import { RunScanner } from '../sorted-run/run-scanner.ts';
import { describeValueFile, valueFile } from '../value-file/value-file.ts';
import { chooseRuns, type ChosenRuns, type FoundRun, type LiveRun } from './choose-runs.ts';
import { findLogPosition } from './log-position.ts';
import { rewriteRun } from './rewrite-run.ts';

export interface RepairPorts extends FilePorts {
  /** Opens the manifest at a path, or creates one. */
  openManifest(path: string): Promise<Manifest>;
}

export interface RepairReport {
  /** The counts of the files in the repaired store. */
  readonly runs: number;
  readonly valueFiles: number;
  /** The entries in runs, including tombstones. */
  readonly entries: number;
  /** The new names of the old manifest and of all damaged files. */
  readonly lostFiles: readonly string[];
  /** The reason for each name in `lostFiles`. */
  readonly reasons: Readonly<Record<string, string>>;
  /** The entries of intact runs that were dropped because their value files are lost. */
  readonly entriesDropped: number;
}

/**
 * Repairs a store. Fails with `LOCKED` if the store is open, `NOT_FOUND` if there is no store, and `UNSUPPORTED_FORMAT` if a file has
 * another format version or codec. It also fails on any file system error other than a failed read, and can then be run again.
 */
export async function repair(ports: RepairPorts): Promise<RepairReport> {
  const { fileSystem } = ports;
  const lock = await fileSystem.lock(LOCK_FILE);
  try {
    const names = await fileSystem.list('');
    if (!isStore(names)) throw new StorageError('NOT_FOUND', 'the directory contains no store');
    for (const name of names) if (name.startsWith(NEW_MANIFEST_FILE)) await fileSystem.remove(name);
    const manifest = await ports.openManifest(NEW_MANIFEST_FILE);
    try {
      await manifest.load();
      return await new Repair(ports, manifest, names).run();
    } finally {
      await manifest.close();
    }
  } finally {
    await lock.release();
  }
}

function isStore(names: readonly string[]): boolean {
  return names.includes(MANIFEST_FILE) || runNumbers(names).length + segmentNumbers(names).length > 0;
}

class Repair {
  readonly #ports: RepairPorts;
  readonly #manifest: Manifest;
  readonly #names: readonly string[];
  readonly #valueFiles: Map<number, ValueFileDescription> = new Map();
  /** The files to set aside, with the reasons. */
  readonly #damaged: Map<string, string> = new Map();
  /** The new names of the files set aside, with the reasons. */
  readonly #lost: Map<string, string> = new Map();
  #runLost = false;
  #nextFileNumber: number;
  #entriesDropped = 0;

  constructor(ports: RepairPorts, manifest: Manifest, names: readonly string[]) {
    this.#ports = ports;
    this.#manifest = manifest;
    this.#names = names;
    this.#nextFileNumber = highestFileNumber(names) + 1;
  }

  async run(): Promise<RepairReport> {
    await this.#findValueFiles();
    const chosen = chooseRuns(await this.#findRuns());
    const live = await this.#completed(chosen);
    const referenced = new Set(live.flatMap((run) => run.references.map(({ file }) => file)));
    const valueFiles = [...this.#valueFiles.values()].filter(({ number }) => referenced.has(number));
    // If a run was lost, set the unreferenced value files aside too: they may hold its values, and the next open would delete them.
    const others = [...this.#valueFiles.keys()].filter((number) => !referenced.has(number));
    for (const number of this.#runLost ? others : [])
      this.#damaged.set(valueFileName(number), 'no live run points to it');
    const position = await this.#findPosition(live);
    const gone = [...chosen.superseded, ...chosen.misfits].map(({ run }) => run.number);
    await this.#commit({ removedRuns: gone, forgottenRuns: gone, addedValueFiles: valueFiles, ...position });
    await this.#manifest.close();
    await this.#setDamagedAside();
    await this.#replaceManifest();
    return {
      runs: live.length,
      valueFiles: valueFiles.length,
      entries: live.reduce((sum, run) => sum + run.entries, 0),
      lostFiles: [...this.#lost.keys()],
      reasons: Object.fromEntries(this.#lost),
      entriesDropped: this.#entriesDropped,
    };
  }

  async #findValueFiles(): Promise<void> {
    for (const number of valueFileNumbers(this.#names)) {
      const found = await this.#ifSound(valueFile(number), () => describeValueFile(this.#ports.fileSystem, number));
      if (found !== undefined) this.#valueFiles.set(number, found);
    }
  }

  /** Adds each intact run and its pages to the new manifest, unless it is marked as obsolete. */
  async #findRuns(): Promise<FoundRun[]> {
    const found: FoundRun[] = [];
    const obsolete = new Set(obsoleteRunNumbers(this.#names));
    for (const number of runNumbers(this.#names)) {
      if (obsolete.has(number)) continue;
      const described = await this.#ifSound(runFile(number), () => this.#describe(number));
      // The run counts as lost only if its file is damaged, not if an application's file merely has the name of a run.
      this.#runLost ||= this.#damaged.has(runFileName(number));
      if (described === undefined) continue;
      await this.#commit({ addedRuns: [described.added] });
      found.push(described.found);
    }
    return found;
  }

  async #describe(number: number): Promise<{ readonly added: AddedRun; readonly found: FoundRun }> {
    const scanner = await RunScanner.open(this.#ports, number);
    try {
      const added = await describeRun(scanner);
      const { run } = added;
      const { lastKey, file } = scanner;
      // The largest key is either that of an entry, or the exclusive end of a range tombstone.
      const to = lastKey === undefined || endsAfter(run.largestKey, lastKey) ? run.largestKey : keyAfter(lastKey);
      const complete = run.references.every((reference) => this.#valueFiles.has(reference.file));
      const { window } = await readRanges(file, this.#ports.codec);
      return { added, found: { run, complete, window, keys: { from: run.smallestKey, to } } };
    } finally {
      await scanner.close();
    }
  }

  /** Returns the live run files, after rewriting those that have replaced parts or point to lost value files. */
  async #completed({ live, superseded, misfits }: ChosenRuns): Promise<RunDescription[]> {
    for (const { run, complete } of superseded) {
      if (!complete)
        this.#damaged.set(
          runFileName(run.number),
          'the run points into lost value files, and other runs hold all its entries',
        );
    }
    for (const { run } of misfits)
      this.#damaged.set(runFileName(run.number), 'its sequence numbers overlap with those of other runs');
    this.#runLost ||= misfits.length > 0;
    const completed: RunDescription[] = [];
    for (const found of live) {
      const isIntact = found.complete && found.remaining === undefined;
      completed.push(...(isIntact ? [found.run] : await this.#rewrite(found)));
    }
    return completed;
  }

  async #rewrite({ run, window, complete, remaining }: LiveRun): Promise<RunDescription[]> {
    const hasValues = (file: number): boolean => this.#valueFiles.has(file);
    const addedRuns: AddedRun[] = [];
    let dropped = 0;
    for (const part of remaining ?? [window]) {
      const { added, entriesDropped } = await rewriteRun(this.#ports, run, this.#nextFileNumber++, hasValues, part);
      if (added !== undefined) addedRuns.push(added);
      dropped += entriesDropped;
    }
    this.#entriesDropped += dropped;
    const why = `${dropped} of its values were in lost value files; its other entries were rewritten`;
    if (!complete) this.#damaged.set(runFileName(run.number), why);
    await this.#commit({ addedRuns, removedRuns: [run.number], forgottenRuns: [run.number] });
    return addedRuns.map((added) => added.run);
  }

  async #findPosition(live: readonly RunDescription[]): Promise<ManifestPosition & Pick<ManifestEdit, 'openings'>> {
    const { fileSystem } = this.#ports;
    const inRuns = Math.max(0, ...live.map((run) => run.lastSequence));
    const found = await findLogPosition(fileSystem, segmentNumbers(this.#names), inRuns);
    const { oldestSegment = 1, flushedSequence } = found;
    if (found.oldestSegment === undefined && flushedSequence > 0) {
      // Create the segment atomically, or the next repair would mistake a partial file for the store's log.
      const log = sealedSegment(oldestSegment, flushedSequence + 1, 0);
      await replaceFile(fileSystem, segmentFileName(oldestSegment), log);
    }
    return { flushedSequence, oldestSegment, nextFileNumber: this.#nextFileNumber, openings: found.openings };
  }

  #commit(changes: Partial<ManifestEdit>): Promise<void> {
    return this.#manifest.commit({
      addedRuns: [],
      removedRuns: [],
      forgottenRuns: [],
      removedValueFiles: [],
      flushedSequence: 0,
      oldestSegment: 1,
      nextFileNumber: this.#nextFileNumber,
      ...changes,
    });
  }

  async #setDamagedAside(): Promise<void> {
    for (const [name, why] of this.#damaged) await this.#setAside(name, why);
    await this.#ports.fileSystem.syncDirectory('');
  }

  /**
   * Moves the old manifest away, then its SQLite companion files, and only then renames the new one. A write-ahead log
   * must never lie beside a database that it does not belong to.
   */
  async #replaceManifest(): Promise<void> {
    const { fileSystem } = this.#ports;
    const companions = companionsOf(MANIFEST_FILE, this.#names);
    const lost = this.#names.includes(MANIFEST_FILE)
      ? await this.#setAside(MANIFEST_FILE, REPLACED)
      : await freeLostName(fileSystem, MANIFEST_FILE);
    await fileSystem.syncDirectory('');
    for (const name of companions) await this.#rename(name, lost + name.slice(MANIFEST_FILE.length), REPLACED);
    await fileSystem.syncDirectory('');
    await fileSystem.rename(NEW_MANIFEST_FILE, MANIFEST_FILE);
    await fileSystem.syncDirectory('');
  }

  async #setAside(name: string, why: string): Promise<string> {
    const lost = await freeLostName(this.#ports.fileSystem, name);
    await this.#rename(name, lost, why);
    return lost;
  }

  async #rename(name: string, lost: string, why: string): Promise<void> {
    await this.#ports.fileSystem.rename(name, lost);
    this.#lost.set(lost, why);
  }

  /**
   * Returns `undefined` for a file that is damaged or cannot be read, and notes it as damaged unless it is an
   * application's. Any other failure ends the repair.
   */
  async #ifSound<T>(file: BlockFileName, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!isDamage(error)) throw error;
      const { message } = error;
      if (isIoError(error) || (await isOwn(this.#ports.fileSystem, file))) this.#damaged.set(file.path, message);
      return undefined;
    }
  }
}

const REPLACED = 'it was replaced by a manifest rebuilt from the files';
