/**
 * A store that has only the descriptions of its files, and runs the real plans and steps on them. Keys are spread evenly,
 * and each overwrite, drop or expiry hits all files alike. That is the worst case, because no file becomes empty.
 */

import type { CompactionPlan, CompactionTerms } from '../core/compaction/compaction-plan.ts';
import { isWorthFinishing, pickCompaction } from '../core/compaction/pick-compaction.ts';
import { MAX_RELOCATED_PER_FILE, type Step, stepsOf } from '../core/compaction/steps.ts';
import { fragmentBytesOf, isSpaceShort, neededBytesOf } from '../core/compaction/working-space.ts';
import {
  bytesOf,
  filesOf,
  groupIntoRuns,
  largestBytesOf,
  outlineOf,
  referencedBytes,
  referencesByFile,
  type RunOutline,
} from '../core/manifest/run-outline.ts';
import type { ValueUsage } from '../core/manifest/value-usage.ts';
import type { RunDescription, ValueFileDescription, ValueReference } from '../core/ports/manifest.ts';
import { runOf } from './compacted-store.ts';

export interface Shape {
  /** The bytes that one pair takes in a run, and in a value file. */
  readonly entryBytes: number;
  readonly valueBytes: number;
  readonly memtableBytes: number;
}

interface ModelFile extends RunDescription {
  readonly from: number;
  readonly to: number;
  readonly referencedBytes: number;
  /** The shares of all pairs that had survived drops and expiry when the file was written. */
  readonly undropped: number;
  readonly unexpired: number;
}

type Contents = Pick<RunDescription, 'entries' | 'ranges' | 'references'>;
type Place = Pick<ModelFile, 'from' | 'to' | 'firstSequence' | 'lastSequence'>;

const KEY_BYTES = 6;
const KEY_END = 2 ** 47;
/** A drop writes one range tombstone for each partition that it gives up. */
const PARTITIONS = 1024;
/** The model plans only once for this many flushes, because planning is most of its work and no tier merge can be due more often. */
const FLUSHES_PER_PLAN = 4;
const MAX_PLANS = 10_000;

export class DatalessStore {
  runs: RunOutline[] = [];
  valueFiles: ValueFileDescription[] = [];
  diskBytes: number = Infinity;
  /** The totals of flushes and compactions, and the most that one step wrote. */
  writtenBytes = 0;
  writtenEntries = 0;
  maxStepBytes = 0;
  readonly #shape: Shape;
  /** For each sequence, the share of the initial pairs that no flush up to that sequence has overwritten. */
  readonly #survived: number[] = [1];
  /** For each value file number, how many run files point to that file. */
  readonly #referrers: number[] = [];
  #pairs = 0;
  #undropped = 1;
  #unexpired = 1;
  #droppedBytes = 0;
  #nextNumber = 1;

  constructor(shape: Shape) {
    this.#shape = shape;
  }

  get bytes(): number {
    return bytesOf(this.runs) + bytesOf(this.valueFiles);
  }

  get values(): Pick<ValueUsage, 'bytes' | 'largestBytes'> {
    return { bytes: bytesOf(this.valueFiles), largestBytes: largestBytesOf(this.valueFiles) };
  }

  get liveBytes(): number {
    return this.#pairs * (this.#shape.entryBytes + this.#shape.valueBytes);
  }

  write(bytes: number, keys: 'new' | 'existing'): void {
    const { entryBytes, valueBytes, memtableBytes } = this.#shape;
    const entries = memtableBytes / (entryBytes + valueBytes);
    const flushes = Math.ceil(bytes / memtableBytes);
    for (let flush = 1; flush <= flushes; flush++) {
      if (keys === 'new') this.#pairs += entries;
      this.#flush({ entries, ranges: 0, references: [] }, keys === 'new' ? 0 : entries / this.#pairs);
      if (flush % FLUSHES_PER_PLAN === 0 || flush === flushes) this.#settle(false);
    }
  }

  drop(share: number): void {
    this.#undropped *= 1 - share;
    this.#pairs *= 1 - share;
    this.#flush({ entries: 0, ranges: share * PARTITIONS, references: [] }, 0);
    this.#settle(true);
  }

  expire(share: number): void {
    this.#unexpired *= 1 - share;
    this.#pairs *= 1 - share;
    const files = this.#files();
    this.#replace(
      files,
      files.map((file) => ({ ...file, earliestDeadline: 1 })),
    );
    this.#settle(true);
  }

  #flush(contents: Contents, overwrittenShare: number): void {
    const sequence = this.#survived.length;
    this.#survived.push((this.#survived.at(-1) as number) * (1 - overwrittenShare));
    const place = { from: 0, to: KEY_END, firstSequence: sequence, lastSequence: sequence };
    this.#replace([], [this.#newFile(place, contents, contents.entries * this.#shape.valueBytes)]);
  }

  #files(): ModelFile[] {
    return this.runs.flatMap(filesOf) as ModelFile[];
  }

  #settle(idle: boolean): void {
    for (let plans = 0; plans < MAX_PLANS; plans++) {
      const fragmentBytes = fragmentBytesOf(this, this.#shape.memtableBytes);
      const plan = pickCompaction(this.runs, this.valueFiles, { ...this.#terms(), fragmentBytes, idle, quiet: idle });
      if (plan === undefined) return;
      const before = bytesOf(this.valueFiles);
      for (const step of stepsOf(plan, () => this.runs, fragmentBytes)) {
        this.#runStep(plan, step, fragmentBytes);
        if (this.diskBytes < Infinity && !isWorthFinishing(plan, this.runs, this.diskBytes - this.bytes)) break;
      }
      this.#droppedBytes = Math.max(0, this.#droppedBytes - (before - bytesOf(this.valueFiles)));
    }
    throw new Error('the plans do not end');
  }

  #terms(): CompactionTerms {
    const deletedByFile = new Map<number, { bytes: number; runBytes: number }>();
    let hiddenBytes = 0;
    let hiddenRunBytes = 0;
    for (const file of this.#files()) {
      const valueBytes = file.referencedBytes;
      const dropped = 1 - this.#undropped / file.undropped;
      const overwritten = 1 - this.#survivingShare(file, this.#survived.length - 1);
      if (dropped > 0)
        deletedByFile.set(file.number, { bytes: dropped * (file.bytes + valueBytes), runBytes: dropped * file.bytes });
      hiddenBytes += overwritten * valueBytes;
      hiddenRunBytes += overwritten * file.bytes;
    }
    const since = this.runs.findIndex((run) => run.ranges > 0);
    const rangeDeleted = this.runs.map((run, i) => {
      if (since < 0 || i <= since) return undefined;
      return { since, bytes: bytesOf(filesOf(run).flatMap(({ number }) => deletedByFile.get(number) ?? [])) };
    });
    const freeBytes = this.diskBytes - this.bytes;
    const short = isSpaceShort(this, this.#shape.memtableBytes, freeBytes);
    const defaults = { scaling: 2, garbageRatio: 0.25, now: Infinity, heldTombstones: new Set<number>() };
    return {
      ...defaults,
      maxRelocatedPerFile: MAX_RELOCATED_PER_FILE,
      rangeDeleted,
      deletedByFile,
      hiddenBytes,
      hiddenRunBytes,
      freeBytes,
      short,
      spareBytes: freeBytes - neededBytesOf(this, this.#shape.memtableBytes),
      droppedBytes: this.#droppedBytes,
    };
  }

  #survivingShare({ lastSequence }: ModelFile, upToSequence: number): number {
    return (this.#survived[upToSequence] as number) / (this.#survived[lastSequence] as number);
  }

  #runStep({ relocate }: CompactionPlan, step: Step, fragmentBytes: number): void {
    const { window, firstSequence, lastSequence } = step;
    const inputs = step.inputs as readonly ModelFile[];
    const last = inputs.at(-1) as ModelFile;
    const from = window.from.length === 0 ? 0 : numberOf(window.from);
    const to = window.to === undefined ? KEY_END : numberOf(window.to);
    const before = this.writtenBytes;
    const added = this.#merge(inputs, { from, to, firstSequence, lastSequence }, relocate, fragmentBytes);
    if (last.firstSequence === firstSequence && last.to > to) {
      const rest = { from: to, to: last.to, firstSequence, lastSequence: last.lastSequence };
      added.push(...this.#merge([last], rest, relocate, fragmentBytes));
    }
    this.maxStepBytes = Math.max(this.maxStepBytes, this.writtenBytes - before);
    this.#replace(step.removed, added);
  }

  #merge(inputs: readonly ModelFile[], place: Place, relocate: readonly number[], fragmentBytes: number): ModelFile[] {
    const parts = inputs.map((file) => {
      const within = (Math.min(place.to, file.to) - Math.max(place.from, file.from)) / (file.to - file.from);
      const newest = within * this.#survivingShare(file, place.lastSequence);
      const undropped = this.#undropped / file.undropped;
      this.#droppedBytes += newest * (1 - undropped) * file.referencedBytes;
      return scaled(file, newest * undropped * (this.#unexpired / file.unexpired));
    });
    const entries = parts.reduce((sum, part) => sum + part.entries, 0);
    const references = referencesByFile(parts);
    const movedBytes = bytesOf(relocate.flatMap((file) => references.get(file) ?? []));
    for (const file of relocate) references.delete(file);
    const isOldest = place.firstSequence === this.runs.at(-1)?.firstSequence;
    const ranges = isOldest ? 0 : parts.reduce((sum, part) => sum + part.ranges, 0);
    const merged = { entries, ranges, references: [...references.values()] };
    const fragments = Math.max(entries * this.#shape.entryBytes, movedBytes / 2) / fragmentBytes;
    const width = place.to - place.from;
    const fragmentWidth = Math.ceil(width / fragments);
    const files: ModelFile[] = [];
    for (let { from } = place; from < place.to; from += fragmentWidth) {
      const to = Math.min(place.to, from + fragmentWidth);
      const share = (to - from) / width;
      files.push(this.#newFile({ ...place, from, to }, scaled(merged, share), share * movedBytes));
    }
    return files;
  }

  #newFile(place: Place, { entries, ranges, references }: Contents, valueBytes: number): ModelFile {
    const number = this.#nextNumber++;
    const bytes = Math.ceil((entries + ranges) * this.#shape.entryBytes);
    const own: ValueReference[] = [];
    if (valueBytes > 0) {
      const size = { values: valueBytes / this.#shape.valueBytes, bytes: valueBytes };
      this.valueFiles.push({ number, footerChecksum: 0, ...size });
      own.push({ file: number, ...size });
    }
    this.writtenBytes += bytes + valueBytes;
    this.writtenEntries += entries;
    const keys = { smallestKey: keyOf(place.from), largestKey: keyOf(place.to - 1) };
    const description = runOf({ number, bytes, entries, ranges, ...keys }, [...references, ...own]);
    const shares = { undropped: this.#undropped, unexpired: this.#unexpired };
    return Object.assign(description, place, shares, { referencedBytes: referencedBytes(description) });
  }

  #replace(removed: readonly RunDescription[], added: readonly ModelFile[]): void {
    if (this.bytes + bytesOf(added) > this.diskBytes) throw new Error('the disk has no space for a step');
    for (const file of added) this.#count(file, 1);
    const unused = new Set(removed.flatMap((file) => this.#count(file, -1)));
    const changed = new Set([...removed, ...added].map((file) => file.firstSequence));
    const gone = new Set(removed);
    const kept = this.runs.filter((run) => changed.has(run.firstSequence)).flatMap(filesOf);
    const groups = groupIntoRuns(
      [...kept.filter((file) => !gone.has(file)), ...added].map((description) => ({ description })),
    );
    this.runs = this.runs.filter((run) => !changed.has(run.firstSequence));
    this.runs.push(...groups.map((group) => lazyOutlineOf(group.map(({ description }) => description))));
    this.runs.sort((left, right) => right.firstSequence - left.firstSequence);
    if (unused.size > 0) this.valueFiles = this.valueFiles.filter(({ number }) => !unused.has(number));
  }

  /** Returns the value files to which no run file points any more. */
  #count({ references }: RunDescription, change: 1 | -1): number[] {
    const unused: number[] = [];
    for (const { file } of references) {
      const count = (this.#referrers[file] ?? 0) + change;
      this.#referrers[file] = count;
      if (count === 0) unused.push(file);
    }
    return unused;
  }
}

/** Like `outlineOf`, but adds up the references only if a planner reads them. A large run has very many. */
function lazyOutlineOf(files: readonly RunDescription[]): RunOutline {
  if (files.length === 1 || files.every(({ references }) => references.length === 0)) return outlineOf(files);
  let references: readonly ValueReference[] | undefined;
  return {
    ...outlineOf(files.map((file) => ({ ...file, references: [] }))),
    files,
    get references() {
      return (references ??= outlineOf(files).references);
    },
  };
}

function scaled({ entries, ranges, references }: Contents, share: number): Contents {
  return {
    entries: share * entries,
    ranges: share * ranges,
    references: references.map(({ file, values, bytes }) => ({ file, values: share * values, bytes: share * bytes })),
  };
}

function keyOf(number: number): Uint8Array {
  return Uint8Array.from({ length: KEY_BYTES }, (_, i) => Math.floor(number / 256 ** (KEY_BYTES - 1 - i)) % 256);
}

function numberOf(key: Uint8Array): number {
  return key.reduce((number, byte) => 256 * number + byte, 0);
}
