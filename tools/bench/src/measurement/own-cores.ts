/**
 * Gives each thread of other processes a core of its own, and each process a disk, through the preload library
 * `programs/own-cores.c`. This process keeps the real time.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { compilePreload } from './preload.ts';
import { announceChange, noticeMs, slowClockIn } from './slow-clock.ts';
import { createSlowDisk, delayReads, readDelayMs, type SlowDisk } from './slow-disk.ts';

export interface CoreUse {
  /** The share of the event loops' turns that were over 1 ms late, because the machine had no core for them. */
  readonly lateShare: number;
  /** The cores that the main threads of all nodes kept busy together. */
  readonly nodeCores: number;
}

/** The library must know how long a thread has waited for a core. */
export const hasSchedulerTimes = (): boolean => existsSync('/proc/thread-self/schedstat');

export class OwnCores {
  /** The variables for clients and commands. */
  readonly environment: Readonly<Record<string, string>>;
  readonly nodeEnvironment: Readonly<Record<string, string>>;
  /** The nodes read the files below this folder from a slow disk. */
  readonly diskFolder: string;
  readonly slowdown: number;
  readonly #disk: SlowDisk;
  readonly #clockFile: string;
  readonly #countsFile: string;
  readonly #changes: bigint[] = [];
  #changedAtNs = 0n;

  constructor(folder: string, slowdown: number) {
    this.slowdown = slowdown;
    this.diskFolder = resolve(folder, 'disk');
    mkdirSync(this.diskFolder);
    this.#disk = createSlowDisk(this.diskFolder);
    const clock = slowClockIn(folder);
    this.#clockFile = clock.SLOW_CLOCK_STATE;
    this.#countsFile = resolve(folder, 'cores.state');
    writeFileSync(this.#countsFile, new BigInt64Array(3));
    const libraries = `${compilePreload('own-cores', folder)}:${clock.LD_PRELOAD}`;
    this.environment = { ...clock, LD_PRELOAD: libraries, OWN_CORES_STATE: this.#countsFile };
    this.nodeEnvironment = {
      ...this.#disk.environment,
      ...this.environment,
      LD_PRELOAD: `${libraries}:${this.#disk.environment['LD_PRELOAD']}`,
      OWN_CORES_IS_NODE: '1',
    };
  }

  /** Runs the work in slow time. */
  async during<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.#changePace(1);
    delayReads(this.#disk, readDelayMs * this.slowdown);
    try {
      return await work();
    } finally {
      delayReads(this.#disk, 0);
      await this.#changePace(this.slowdown);
    }
  }

  /** Runs work within {@link during}. Returns how long it took on the slow clock, and what the threads did meanwhile. */
  async time(work: () => Promise<unknown>): Promise<CoreUse & { readonly seconds: number }> {
    const [startedAt, before] = [performance.now(), this.#readCounts()];
    await work();
    const seconds = (performance.now() - startedAt) / 1000 / this.slowdown;
    const [turns = 0, late = 0, busyNs = 0] = this.#readCounts().map((count, index) => count - (before[index] ?? 0));
    return { seconds, lateShare: late / Math.max(1, turns), nodeCores: busyNs / 1e9 / seconds };
  }

  #readCounts(): number[] {
    return Array.from(new BigInt64Array(new Uint8Array(readFileSync(this.#countsFile)).buffer), Number);
  }

  async #changePace(paceUntilNow: number): Promise<void> {
    const atNs = process.hrtime.bigint() + BigInt(noticeMs * 1e6);
    this.#changes.push((this.#changes.at(-1) ?? 0n) + (atNs - this.#changedAtNs) / BigInt(paceUntilNow));
    this.#changedAtNs = atNs;
    announceChange(this.#clockFile, this.slowdown, this.#changes);
    await delay(noticeMs + 1);
  }
}
