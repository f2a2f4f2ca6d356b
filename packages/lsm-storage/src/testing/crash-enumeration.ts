/**
 * Runs a script of writes on a simulated disk, and simulates power losses at its disk calls. Of the unsynced parts, these survive
 * in turn: all, none, each part alone, all but each part, and some seeded subsets, in which the last page of each file is torn at a
 * seeded byte. Every resulting disk is opened. It must hold a prefix of the commit groups that includes every group that had to be
 * durable. It must have no orphaned files, and must accept new writes.
 *
 * With durability `group`, every acknowledged write had to be durable. With `periodic` and `none`, this holds for flushed writes,
 * and for writes acknowledged before a completed sync of the log began. A sync may also fail and mark unwritten pages clean. Then
 * the store is reopened on the same disk, and the contents that it shows must be durable.
 */

import { CrashableFileSystem, Survival, seededRandom } from '../contract/index.ts';
import type { DiskCall, DiskFate, Random } from '../contract/index.ts';
import type { BatchOperation, FileSystem, StorageEngine, StorageOptions } from '../core/index.ts';
import { carryOut } from './carry-out.ts';
import { keptContents } from './kept-contents.ts';
import { ManualClock } from './manual-clock.ts';
import { bytes, contentsOf, openOn, sameContents, turns } from './store.ts';

export interface CrashPlan {
  readonly seed: number;
  /** The number of writes in the script. Each write of a batch counts. */
  readonly operations: number;
  /** A power loss is simulated at every n-th disk call. */
  readonly every: number;
  /** The number of random subsets of the unsynced parts to try at each call. */
  readonly subsets: number;
  /** The maximum length of a value. Default 500. */
  readonly longestValue?: number;
  /** Every n-th sync fails its write-back. By default no sync fails. */
  readonly failedSyncs?: number;
  /** If true, the log is kept from the first write on, and must contain all data of the store. */
  readonly keepsLog?: boolean;
  readonly options?: StorageOptions;
  /** Wraps the file system between the engine and the disk. The disk sees only the calls that the wrapper passes on. */
  readonly wrap?: (fileSystem: FileSystem) => FileSystem;
}

export interface Violation {
  readonly call: string;
  readonly survived: string;
  readonly what: string;
}

export interface Enumeration {
  /** The number of calls at which power could be cut. `disks` is the number of crash images that were opened. */
  readonly calls: number;
  readonly disks: number;
  /** How often the store was opened again after a sync that failed. */
  readonly openings: number;
  readonly stats: ReturnType<StorageEngine['stats']>;
  readonly violations: readonly Violation[];
}

type Contents = ReadonlyMap<string, string>;

/** The state of the store after a commit group. */
interface Moment {
  readonly contents: Contents;
  /** The sequence of the group's last write. */
  readonly sequence: number;
}

interface Draft {
  readonly disk: CrashableFileSystem;
  readonly call: string;
  readonly survived: string;
  /** The consecutive states that recovery may find. The last one includes the group in progress. */
  readonly allowed: readonly Moment[];
  /** True if keeping the log had begun by then, so that the kept log must hold the data too. */
  readonly keepsLog: boolean;
}

/** These calls change nothing, so a power loss at them would add no new case. */
const PASSIVE: readonly string[] = ['read', 'open', 'close', 'list', 'lock'];

/** The name of the kept log. */
const KEPT = 'backup';

/** Every n-th recovered disk also gets a write, and is opened a second time. */
const GOES_ON = 3;

const CRASH_OPTIONS: StorageOptions = {
  memtableBytes: 3000,
  blockBytes: 256,
  separateBytes: 250,
  cacheBytes: 10_000,
  scaling: 0,
  garbageRatio: 0.3,
};

export class CrashEnumeration {
  readonly #plan: CrashPlan;
  readonly #options: StorageOptions;
  readonly #disk: CrashableFileSystem = new CrashableFileSystem();
  readonly #clock: ManualClock = new ManualClock();
  readonly #script: Random;
  readonly #chance: Random;
  readonly #violations: Violation[] = [];
  /** The state after each group, from the last one that had to be durable. The last group may still be in progress. */
  #moments: Moment[] = [{ contents: new Map(), sequence: 0 }];
  #acknowledged = 0;
  /** The sequence up to which the latest sync of the log makes writes durable. */
  #syncing = 0;
  #engine: StorageEngine | undefined;
  #drafts: Draft[] = [];
  #calls = 0;
  #disks = 0;
  #syncs = 0;
  #openings = 0;
  #keepsLog = false;

  constructor(plan: CrashPlan) {
    this.#plan = plan;
    this.#options = { ...CRASH_OPTIONS, ...plan.options };
    this.#script = seededRandom(plan.seed);
    this.#chance = seededRandom(plan.seed + 1);
  }

  async run(): Promise<Enumeration> {
    const { operations } = this.#plan;
    this.#disk.observe((call) => this.#fateOf(call));
    let engine = await this.#open();
    if (this.#plan.keepsLog === true) {
      await engine.keptLog.begin(KEPT);
      this.#keepsLog = true;
    }
    for (let done = 0, group = 1; done < operations; group++) {
      done += await this.#group(engine);
      if (group % 11 === 0 && this.#keepsLog) await this.#quietly(engine.keptLog.segments(KEPT));
      if (group % 37 === 0) await this.#quietly(engine.flush());
      if (group % 61 === 0) await this.#quietly(engine.compact());
      if (group % 7 === 0 && this.#options.durability === 'periodic') await this.#passTime();
      if (engine.stats().state === 'poisoned') engine = await this.#openAgain(engine);
    }
    await this.#quietly(engine.settled());
    const stats = engine.stats();
    await this.#quietly(engine.close());
    this.#moments = this.#moments.slice(-1);
    this.#keep('after the end', 'none', new Survival(() => false));
    await this.#check();
    return {
      calls: this.#calls,
      disks: this.#disks,
      openings: this.#openings,
      stats,
      violations: this.#violations,
    };
  }

  async #open(): Promise<StorageEngine> {
    const { wrap } = this.#plan;
    const overrides = { clock: this.#clock, ...(wrap !== undefined && { wrapFileSystem: wrap }) };
    return (this.#engine = await openOn(this.#disk, this.#options, overrides));
  }

  /** Reopens a poisoned store. The contents that it then shows must survive every later power loss. */
  async #openAgain(poisoned: StorageEngine): Promise<StorageEngine> {
    this.#openings++;
    await poisoned.close().catch(() => undefined);
    const engine = await this.#open();
    await this.#check();
    const found = contentsOf(engine);
    const moment = this.#moments.findLast(({ contents }) => sameContents(contents, found));
    if (moment === undefined) {
      this.#violations.push({ call: 'opened again', survived: 'all', what: describe(found, this.#moments) });
    }
    const sequence = engine.stats().durableSequence;
    this.#moments = [{ contents: found, sequence }];
    this.#acknowledged = this.#syncing = sequence;
    return engine;
  }

  /** Writes a group, and checks every disk that a power loss meanwhile could have left. Returns the number of writes. */
  async #group(engine: StorageEngine): Promise<number> {
    const before = this.#moments.at(-1) as Moment;
    const writes = this.#drawWrites();
    const contents = new Map(before.contents);
    for (const write of writes) carryOut(write, contents);
    const sequence = before.sequence + writes.length;
    this.#moments.push({ contents, sequence });
    const acknowledged =
      this.#script() < 0.3 ? engine.batch(writes) : Promise.all(writes.map((write) => engine.batch([write])));
    await this.#clock.until(this.#orPoisoned(acknowledged.then(() => void (this.#acknowledged = sequence))));
    await this.#check();
    return writes.length;
  }

  /** Advances the clock far enough to trigger a periodic sync of the log. */
  async #passTime(): Promise<void> {
    this.#clock.advance(1000);
    await turns();
    await this.#check();
  }

  /** Awaits work that changes no contents, such as a flush, and checks the power losses during it. */
  async #quietly(work: Promise<unknown>): Promise<void> {
    await this.#clock.until(this.#orPoisoned(work));
    await this.#check();
  }

  async #orPoisoned(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (this.#plan.failedSyncs === undefined) throw error;
    }
  }

  #drawWrites(): BatchOperation[] {
    return Array.from({ length: 1 + Math.floor(this.#script() * 4) }, () => {
      const key = bytes(`key${10 + Math.floor(this.#script() * 30)}`);
      const chance = this.#script();
      if (chance < 0.15) return { type: 'delete', key };
      if (chance < 0.16) return { type: 'delete-range', from: bytes('key'), to: undefined };
      if (chance < 0.2)
        return { type: 'delete-range', from: key, to: bytes(`key${10 + Math.floor(this.#script() * 30)}`) };
      const value = `${this.#script()} `;
      const length = Math.floor(this.#script() * (this.#plan.longestValue ?? 500));
      return { type: 'put', key, value: bytes(value.repeat(length / value.length)) };
    });
  }

  #fateOf(call: DiskCall): DiskFate | undefined {
    this.#draw(call);
    if (call.operation !== 'sync') return undefined;
    if (++this.#syncs % (this.#plan.failedSyncs ?? Infinity) === 0) return 'failed-write-back';
    if (call.path.endsWith('.log')) this.#syncing = this.#acknowledged;
    return undefined;
  }

  #draw(call: DiskCall): void {
    this.#forgetBefore(this.#mustBeDurable());
    // Stop after the first violation, which already fails the test.
    if (this.#violations.length > 0) return;
    if (PASSIVE.includes(call.operation) || this.#calls++ % this.#plan.every !== 0) return;
    const name = `${this.#calls}: ${call.operation} ${call.path}`;
    const parts = this.#disk.unsyncedParts();
    this.#keep(name, 'all', new Survival(() => true));
    if (parts === 0) return;
    this.#keep(name, 'none', new Survival(() => false));
    for (let one = 0; parts > 1 && one < parts; one++) {
      this.#keep(name, `only ${one} of ${parts}`, new Survival((part) => part === one));
      this.#keep(name, `all but ${one} of ${parts}`, new Survival((part) => part !== one));
    }
    for (let subset = 0; subset < this.#plan.subsets; subset++) {
      this.#keep(name, `subset ${subset}`, new Survival(() => this.#chance() < 0.5, this.#chance));
    }
    this.#add(name, 'sectors', this.#disk.afterPowerLoss(this.#chance));
  }

  #keep(call: string, survived: string, survival: Survival): void {
    this.#add(call, survived, this.#disk.surviving(survival));
  }

  #add(call: string, survived: string, disk: CrashableFileSystem): void {
    this.#drafts.push({ disk, call, survived, allowed: [...this.#moments], keepsLog: this.#keepsLog });
  }

  /** Returns the sequence up to which no write may be lost. A sync counts as complete when the next disk call arrives. */
  #mustBeDurable(): number {
    const { durability = 'group' } = this.#options;
    if (durability === 'group') return this.#acknowledged;
    return Math.max(this.#syncing, Math.min(this.#acknowledged, this.#engine?.stats().flushedSequence ?? 0));
  }

  #forgetBefore(sequence: number): void {
    while ((this.#moments[1]?.sequence ?? Infinity) <= sequence) this.#moments.shift();
  }

  /** Opens and checks every crash image that was taken since the last check. */
  async #check(): Promise<void> {
    for (const draft of this.#drafts.splice(0)) {
      const { call, survived } = draft;
      const what = await findFault(draft, this.#options, this.#disks++ % GOES_ON === 0);
      if (what !== undefined) this.#violations.push({ call, survived, what });
    }
  }
}

async function findFault(
  { disk, allowed, keepsLog }: Draft,
  options: StorageOptions,
  goesOn: boolean,
): Promise<string | undefined> {
  try {
    const engine = await openOn(disk, options);
    const found = contentsOf(engine);
    if (!allowed.some(({ contents }) => sameContents(contents, found))) return describe(found, allowed);
    const orphans = await findOrphans(disk, engine);
    if (orphans !== undefined) return orphans;
    if (goesOn) await engine.put(bytes('after'), bytes('the crash'));
    if (keepsLog && !sameContents(await keptContents(disk, engine, KEPT), contentsOf(engine))) {
      return 'the kept log has something else than the store';
    }
    await engine.close();
    if (!goesOn) return undefined;
    const again = await openOn(disk, options);
    const later = contentsOf(again);
    await again.close();
    return sameContents(new Map([...found, ['after', 'the crash']]), later)
      ? undefined
      : 'another outcome at the second opening';
  } catch (error) {
    return `not opened: ${String(error)}`;
  }
}

function describe(found: Contents, allowed: readonly Moment[]): string {
  const differences = allowed.map(({ contents }) => {
    return [...new Set([...found.keys(), ...contents.keys()])].filter((key) => found.get(key) !== contents.get(key));
  });
  return `not what there was after any of the groups: ${differences.map((keys) => keys.join()).join(' | ')}`;
}

async function findOrphans(disk: CrashableFileSystem, engine: StorageEngine): Promise<string | undefined> {
  const names = await disk.list('');
  const { runFiles, valueFiles, segments } = engine.stats();
  for (const [suffix, expected] of [
    ['.run', runFiles],
    ['.values', valueFiles],
    ['.log', segments],
  ] as const) {
    const found = names.filter((name) => name.endsWith(suffix)).length;
    if (found !== expected) return `${found} files ${suffix} where there should be ${expected}`;
  }
  return undefined;
}
