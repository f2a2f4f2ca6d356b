/**
 * The store as it is now: the current version, and its changes. A change of runs is one manifest edit; only when that is
 * durable does the version change, and only when nobody reads the files it replaced do they go.
 */

import { isShortage } from '../base/errors.ts';
import type { BlockCache } from '../cache/block-cache.ts';
import { runFileName, valueFileName } from '../io/file-names.ts';
import { openingsFrom } from '../manifest/openings.ts';
import { Memtable } from '../memtable/memtable.ts';
import type { SlabPool } from '../memtable/slab-pool.ts';
import type {
  AddedRun,
  ManifestEdit,
  ManifestPosition,
  ManifestState,
  Opening,
  RunDescription,
  ValueFileDescription,
} from '../ports/manifest.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import { SortedRun } from '../sorted-run/sorted-run.ts';
import { ValueFile } from '../value-file/value-file.ts';
import { EmptyStretches } from './empty-stretches.ts';
import { Lifetimes, type StorePart, type StoreParts, StoreVersion } from './store-version.ts';

export interface StoreDependencies extends Omit<StoragePorts, 'jobs'> {
  readonly cache: BlockCache;
  readonly slabs: SlabPool;
}

/** What an edit changes. */
interface Change {
  readonly added: AddedRun | undefined;
  readonly removed: readonly SortedRun[];
  /** How far the log is flushed afterwards; left out: as before. */
  readonly position?: Pick<ManifestPosition, 'flushedSequence' | 'oldestSegment'>;
  /** The memtables that the added run replaces. */
  readonly flushed?: readonly Memtable[];
}

export class Store {
  readonly #use: StoreDependencies;
  readonly #lifetimes: Lifetimes = new Lifetimes((part) => this.#discard(part));
  readonly #emptyStretches: EmptyStretches = new EmptyStretches();
  #current: StoreVersion;
  #position: Pick<ManifestPosition, 'flushedSequence' | 'oldestSegment'>;
  #nextFileNumber: number;
  /** This one last. */
  readonly #openings: readonly Opening[];
  /** What the manifest says, until it knows of this opening. */
  #loaded: ManifestPosition | undefined;
  /** Rejected for good once a commit failed half-way, so that none follows it. */
  #lastCommit: Promise<void> = Promise.resolve();
  #isBroken = false;
  #removals: Promise<void> = Promise.resolve();
  /** Runs that went out of use since the last edit. */
  #forgotten: number[] = [];
  #closing = false;

  /** `nextFileNumber`: no file has this number or a higher one. `opening`: by which the manifest is to know this one. */
  constructor(
    dependencies: StoreDependencies,
    parts: StoreParts,
    state: ManifestState,
    nextFileNumber: number,
    opening: Opening,
  ) {
    this.#use = dependencies;
    this.#current = new StoreVersion(parts, this.#lifetimes, this.#emptyStretches);
    this.#position = { flushedSequence: state.flushedSequence, oldestSegment: state.oldestSegment };
    this.#nextFileNumber = nextFileNumber;
    const earlier = (state.openings ?? []).filter(({ firstSegment }) => firstSegment < opening.firstSegment);
    this.#openings = [...earlier, opening];
    this.#loaded = state;
  }

  /** What the segments carry that this opening writes. */
  get identity(): number {
    return this.#openings.at(-1)?.identity ?? 0;
  }

  /** Of the segments from this one on. */
  openingsFrom(oldestSegment: number): readonly Opening[] {
    return openingsFrom(this.#openings, oldestSegment);
  }

  /** Resolves when the manifest knows of this opening: before that, nothing is written to the log. */
  async named(): Promise<void> {
    if (this.#loaded !== undefined) await this.#inTurn(() => this.#nameOpening());
  }

  /**
   * Has the manifest know how far the log goes that this opening wrote: up to before `nextSegment`. So the newest segment is
   * missed, too, if it gets lost. Where there is no space for that, the next opening believes what it finds.
   */
  async ended(nextSegment: number): Promise<void> {
    if (this.#loaded !== undefined || this.#openings.at(-1)?.firstSegment === nextSegment) return;
    const end = { firstSegment: nextSegment, identity: this.identity };
    const noted = this.#inTurn(() => this.#noteOpenings(this.#positionNow(), [...this.#openings, end]));
    await noted.catch((error: unknown) => {
      if (!isShortage(error)) throw error;
    });
  }

  get current(): StoreVersion {
    return this.#current;
  }

  /** Whether an edit failed half-way: memory and disk may differ then, and no other edit follows. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  get position(): Pick<ManifestPosition, 'flushedSequence' | 'oldestSegment'> {
    return this.#position;
  }

  get runs(): readonly RunDescription[] {
    return this.#current.runs.map((run) => run.description);
  }

  get valueFiles(): readonly ValueFileDescription[] {
    return [...this.#current.valueFiles.values()].map((file) => file.description);
  }

  /** A number that no file has had. */
  takeFileNumber(): number {
    return this.#nextFileNumber++;
  }

  /** Puts a new memtable in front; `firstSequence` is what its first entry will get. */
  addMemtable(firstSequence: number): Memtable {
    const memtable = new Memtable(this.#use.slabs, firstSequence);
    const { memtables, runs, valueFiles, codec } = this.#current;
    this.#become({ memtables: [memtable, ...memtables], runs, valueFiles, codec });
    return memtable;
  }

  /** Takes back what memtables hold behind a sequence. */
  forget(lastSequence: number): void {
    for (const memtable of this.#current.memtables) {
      // An empty memtable stays in its place too: where it ends, a flush takes for the end of what is in runs.
      if (memtable.lastSequence <= lastSequence) continue;
      memtable.truncate(lastSequence);
      if (memtable.size === 0) memtable.rebase(lastSequence + 1);
    }
  }

  /** The oldest memtables are in the run now, or held nothing that needs one. */
  flushed(
    memtables: readonly Memtable[],
    added: AddedRun | undefined,
    position: Pick<ManifestPosition, 'flushedSequence' | 'oldestSegment'>,
  ): Promise<void> {
    return this.#commit({ added, removed: [], position, flushed: memtables });
  }

  /** The outcome of a compaction takes the place of its inputs, which are neighbours. */
  compacted(inputs: readonly SortedRun[], added: AddedRun | undefined): Promise<void> {
    return this.#commit({ added, removed: inputs });
  }

  /** Closes all files, those of versions that somebody still holds too. Nothing may be read any more. */
  async close(): Promise<void> {
    this.#closing = true;
    await this.#removals;
    for (const part of this.#lifetimes.parts()) if (!(part instanceof Memtable)) await part.close();
  }

  /** Resolves when the files that went out of use so far are removed. */
  removals(): Promise<void> {
    return this.#removals;
  }

  /** Has work done between two edits: what it is given is what the manifest says for as long as it takes. */
  frozen<T>(work: (version: StoreVersion, position: ManifestPosition) => Promise<T>): Promise<T> {
    const before = this.#lastCommit;
    const done = before.then(() => work(this.#current, this.#positionNow()));
    this.#lastCommit = done.then(
      () => undefined,
      () => before,
    );
    this.#lastCommit.catch(() => undefined);
    return done;
  }

  /** If it fails, everything is as it was, unless {@link Store.isBroken} is set then. */
  #commit(change: Change): Promise<void> {
    return this.#inTurn(() => this.#carryOut(change));
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const outcome = this.#lastCommit.then(work);
    this.#lastCommit = outcome.catch((error: unknown) => {
      if (this.#isBroken) throw error;
    });
    this.#lastCommit.catch(() => undefined);
    return outcome;
  }

  /** An edit of its own that changes nothing else, so that what it leaves behind half done cannot be taken for another. */
  async #nameOpening(): Promise<void> {
    if (this.#loaded === undefined) return;
    await this.#noteOpenings(this.#loaded, this.#openings);
    this.#loaded = undefined;
  }

  async #noteOpenings(
    { flushedSequence, oldestSegment, nextFileNumber }: ManifestPosition,
    openings: readonly Opening[],
  ): Promise<void> {
    await this.#edit({
      flushedSequence,
      oldestSegment,
      nextFileNumber,
      addedRuns: [],
      removedRuns: [],
      forgottenRuns: [],
      removedValueFiles: [],
      openings: openingsFrom(openings, oldestSegment),
    });
  }

  async #edit(edit: ManifestEdit): Promise<void> {
    try {
      await this.#use.manifest.commit(edit);
    } catch (error) {
      this.#isBroken = !isShortage(error);
      throw error;
    }
  }

  #positionNow(): ManifestPosition {
    return { ...this.#position, nextFileNumber: this.#nextFileNumber };
  }

  async #carryOut(change: Change): Promise<void> {
    const { added } = change;
    const position = change.position ?? this.#position;
    const removedValueFiles = this.#unreferenced(this.#runsAfter(change), added);
    const forgottenRuns = this.#forgotten.splice(0);
    const edit: ManifestEdit = {
      ...position,
      nextFileNumber: this.#nextFileNumber,
      addedRuns: added === undefined ? [] : [added],
      removedRuns: change.removed.map((run) => run.description.number),
      forgottenRuns,
      removedValueFiles,
      openings: this.openingsFrom(position.oldestSegment),
    };
    let run: SortedRun | undefined;
    let valueFile: ValueFile | undefined;
    try {
      await this.#nameOpening();
      // Opened before the edit: if they cannot be read, or there is no descriptor for them, the same entries go to other
      // files later, and the manifest must not name both.
      if (added !== undefined) run = await SortedRun.open(this.#use, added.run, added.pages);
      if (added?.valueFile !== undefined && !removedValueFiles.includes(added.valueFile.number)) {
        valueFile = await ValueFile.open(this.#use, added.valueFile);
      }
      await this.#edit(edit);
    } catch (error) {
      for (const file of [run, valueFile]) await file?.close().catch(() => undefined);
      if (!this.#isBroken) await this.#takeBack(added, forgottenRuns);
      throw error;
    }
    this.#position = position;
    this.#show(change, removedValueFiles, run, valueFile);
  }

  #show(
    { removed, flushed = [] }: Change,
    removedValueFiles: readonly number[],
    run: SortedRun | undefined,
    valueFile: ValueFile | undefined,
  ): void {
    const valueFiles = new Map(this.#current.valueFiles);
    for (const number of removedValueFiles) valueFiles.delete(number);
    if (valueFile !== undefined) valueFiles.set(valueFile.description.number, valueFile);
    const { memtables, runs } = this.#current;
    this.#become({
      memtables: memtables.filter((memtable) => !flushed.includes(memtable)),
      runs: replaced(runs, removed, run),
      valueFiles,
      codec: this.#use.codec,
    });
  }

  /** Nothing of an edit that could not be made may go on taking space. */
  async #takeBack(added: AddedRun | undefined, forgottenRuns: readonly number[]): Promise<void> {
    this.#forgotten.unshift(...forgottenRuns);
    if (added === undefined) return;
    const files = [runFileName(added.run.number)];
    if (added.valueFile !== undefined) files.push(valueFileName(added.valueFile.number));
    for (const file of files) await this.#use.fileSystem.remove(file);
  }

  #runsAfter({ added, removed }: Change): RunDescription[] {
    const left = this.#current.runs.filter((run) => !removed.includes(run)).map((run) => run.description);
    return added === undefined ? left : [added.run, ...left];
  }

  /** The value files to which none of the runs points. */
  #unreferenced(runs: readonly RunDescription[], added: AddedRun | undefined): number[] {
    const referenced = new Set(runs.flatMap((run) => run.references.map(({ file }) => file)));
    const files = [...this.#current.valueFiles.keys()];
    if (added?.valueFile !== undefined) files.push(added.valueFile.number);
    return files.filter((number) => !referenced.has(number));
  }

  #become(parts: StoreParts): void {
    const before = this.#current;
    this.#current = new StoreVersion(parts, this.#lifetimes, this.#emptyStretches);
    before.release();
  }

  #discard(part: StorePart): void {
    if (part instanceof Memtable) {
      part.release();
      return;
    }
    if (this.#closing) return;
    if (part instanceof SortedRun) this.#forgotten.push(part.description.number);
    const { number } = part.description;
    const path = part instanceof SortedRun ? runFileName(number) : valueFileName(number);
    // A file that cannot be removed now is removed at the next opening, since no manifest names it.
    this.#removals = this.#removals
      .then(() => part.close())
      .then(() => this.#use.fileSystem.remove(path))
      .catch(() => {});
  }
}

/** A run that replaces others takes their place in age; one that replaces none is the newest. */
function replaced(
  runs: readonly SortedRun[],
  removed: readonly SortedRun[],
  added: SortedRun | undefined,
): readonly SortedRun[] {
  const at = Math.max(
    0,
    runs.findIndex((run) => removed.includes(run)),
  );
  const rest = runs.filter((run) => !removed.includes(run));
  return added === undefined ? rest : rest.toSpliced(at, 0, added);
}
