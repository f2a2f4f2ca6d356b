/**
 * Controls `testdata/faulty-disk.c`: compiles the library, preloads it into processes, and tells it which calls must fail. The plan
 * can be changed from inside such a process or from outside.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';

/** The intercepted calls, in the order of `enum call` in the C file. */
const CALLS = [
  'open64',
  'write',
  'pwrite64',
  'pwritev64',
  'fdatasync',
  'fsync',
  'ftruncate64',
  'rename',
  'link',
  'unlink',
  'read',
  'pread64',
  'preadv64',
] as const;
/** The fault actions, in the order of `enum action` in the C file. */
const ACTIONS = ['pass', 'fail', 'half-then-fail', 'half', 'fill', 'kill'] as const;

export type DiskCall = (typeof CALLS)[number];

export interface FaultPlan {
  /** The calls that are counted and may get a fault. `open64` counts only if it may create a file. */
  readonly calls: readonly DiskCall[];
  /**
   * The fault. `fail`: the call fails. `half-then-fail`: it does half of its work and fails. `half`: it does and reports half.
   * `fill`: the first call does half and later ones fail, as on a disk that fills up. `kill`: it does half, and the process is
   * killed.
   */
  readonly action: (typeof ACTIONS)[number];
  readonly error?: 'EIO' | 'ENOSPC' | 'EDQUOT';
  /** The first call that gets a fault, counted from 1. `count` calls in a row get one. */
  readonly from: number;
  readonly count: number;
  /** Limits the faults to files whose names end in this suffix. Default: all files. */
  readonly suffix?: string;
}

const NUMBER_BYTES = 4;
const SEEN = 5;
const STRUCK = 6;
const EACH = 7;
const SUFFIX_AT = NUMBER_BYTES * (EACH + CALLS.length);
const PLAN_BYTES = SUFFIX_AT + 64;

/** The calls that change what is on a disk. */
export const CHANGES: readonly DiskCall[] = CALLS.filter((call) => !/read/.test(call));

export class FaultyDisk {
  readonly #descriptor: number;

  /** `path` is a plan file that {@link writeEmptyPlan} has created. */
  constructor(path: string) {
    this.#descriptor = openSync(path, 'r+');
  }

  arm(plan: FaultPlan): void {
    this.disarm();
    const bytes = Buffer.alloc(PLAN_BYTES);
    const numbers = new Uint32Array(bytes.buffer, bytes.byteOffset, EACH);
    const error = plan.error === undefined ? 0 : constants.errno[plan.error];
    numbers.set([0, ACTIONS.indexOf(plan.action), error, plan.from, Math.min(plan.count, 2 ** 32 - 1)]);
    bytes.write(plan.suffix ?? '', SUFFIX_AT);
    writeSync(this.#descriptor, bytes, 0, PLAN_BYTES, 0);
    // The calls are written last, because they activate the plan.
    this.#writeCalls(plan.calls);
  }

  /** Stops injecting faults, and keeps the counters. */
  disarm(): void {
    this.#writeCalls([]);
  }

  /** The number of calls that matched the plan since `arm`. */
  get seen(): number {
    return this.#number(SEEN);
  }

  /** The number of calls that got a fault. */
  get struck(): number {
    return this.#number(STRUCK);
  }

  /** The names of the calls that got a fault. */
  get struckCalls(): DiskCall[] {
    return CALLS.filter((_, i) => this.#number(EACH + i) > 0);
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #writeCalls(calls: readonly DiskCall[]): void {
    const set = calls.reduce((bits, call) => bits | (1 << CALLS.indexOf(call)), 0);
    writeSync(this.#descriptor, new Uint8Array(Uint32Array.of(set).buffer), 0, NUMBER_BYTES, 0);
  }

  #number(index: number): number {
    const number = new Uint32Array(1);
    readSync(this.#descriptor, new Uint8Array(number.buffer), 0, NUMBER_BYTES, index * NUMBER_BYTES);
    return number[0] as number;
  }
}

/** Writes a plan that injects no faults. */
export function writeEmptyPlan(path: string): void {
  writeFileSync(path, new Uint8Array(PLAN_BYTES));
}

/** Returns why faults cannot be injected on this machine, or `undefined` if they can. */
export function whyNoFaultyDisk(): string | undefined {
  if (process.platform !== 'linux') return 'needs Linux';
  return spawnSync('cc', ['--version']).status === 0 ? undefined : 'needs a C compiler';
}

/** Compiles the library into `directory`, and returns the environment that makes it inject faults into files under `root`. */
export function faultyEnvironment(directory: string, root: string, plan: string): NodeJS.ProcessEnv {
  const library = join(directory, 'faulty-disk.so');
  const source = join(import.meta.dirname, '../../../testdata/faulty-disk.c');
  execFileSync('cc', ['-std=c11', '-O1', '-shared', '-fPIC', '-o', library, source, '-ldl']);
  return { ...process.env, LD_PRELOAD: library, FAULTY_DISK_ROOT: root, FAULTY_DISK_PLAN: plan };
}
