/**
 * Fills a disk with ten keyspaces whose keys are interleaved as in a node. Then it drops one, waits for the disk space,
 * writes again and checks a sample of the keys. It prints one line of JSON, a {@link FillAndDrop}.
 *
 *     fill-and-drop-process.ts DISK MEMORY_BUDGET VALUE_BYTES...
 */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { codeOf } from '../../testing/store.ts';
import { type BatchOperation, openStorage } from '../index.ts';

export interface FillAndDrop {
  readonly keys: number;
  /** The size of the store on the full disk, and how much of that the drop freed. */
  readonly fullBytes: number;
  readonly freedBytes: number;
  /** The bytes that compactions wrote to free that space. */
  readonly rewrittenBytes: number;
  /** The number of keys that the store accepted after the drop. */
  readonly laterKeys: number;
  /** The growth of the resident memory, at its peak. */
  readonly memoryBytes: number;
}

const PARTITIONS = 251;
const KEYSPACES = 10;
const DROPPED_KEYSPACE = 3;
const BATCH_KEYS = 200;
const SAMPLED_KEYS = 2000;
/** Compactions are taken as finished after this many polls without one. That is longer than the store needs to consider itself idle. */
const QUIET_POLLS = 60;
const POLL_MS = 100;

const [, , disk = '', memoryBudget, ...valueSizes] = process.argv;
const values = valueSizes.map((size, i) => Buffer.alloc(Number(size), i + 1));
const memoryBefore = process.memoryUsage.rss();
// These options save CPU time while the disk fills.
const cheap = { compression: 'none', durability: 'none', scaling: 8 } as const;
const engine = await openStorage(join(disk, 'store'), { ...cheap, memoryBudget: Number(memoryBudget) });

let keys = 0;
// A compaction may fill the disk for a moment, so keep writing until the store accepts almost no more keys after its compactions.
for (let before = -1; keys > 1.001 * before; await finishCompactions()) {
  before = keys;
  keys += await write(keys, Infinity);
}
const fullBytes = storeBytes();
const compactedBefore = engine.stats().compactedBytes;

await engine.batch(
  Array.from({ length: PARTITIONS }, (_, partition) => ({
    type: 'delete-range',
    from: Uint8Array.of(partition, DROPPED_KEYSPACE),
    to: Uint8Array.of(partition, DROPPED_KEYSPACE + 1),
  })),
);
await finishCompactions();
const freedBytes = fullBytes - storeBytes();
const rewrittenBytes = engine.stats().compactedBytes - compactedBefore;
const laterKeys = await write(keys, keys / 50);

for (let sample = 0; sample < SAMPLED_KEYS; sample++) {
  const n = (sample * 1_000_003) % (keys + laterKeys);
  const isDropped = n < keys && n % KEYSPACES === DROPPED_KEYSPACE;
  const found = await engine.get(keyOf(n));
  assert.deepEqual(found && Buffer.from(found), isDropped ? undefined : valueOf(n), `key ${n}`);
}
await engine.close();
// Read the peak from /proc, because Linux starts `maxRSS` at the size of the parent process.
const peakKiB = Number(/VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]);
const memoryBytes = peakKiB * 1024 - memoryBefore;
const result: FillAndDrop = { keys, fullBytes, freedBytes, rewrittenBytes, laterKeys, memoryBytes };
process.stdout.write(`${JSON.stringify(result)}\n`);

function keyOf(n: number): Uint8Array {
  return Uint8Array.of(n % PARTITIONS, n % KEYSPACES, n, n >>> 8, n >>> 16, n >>> 24);
}

function valueOf(n: number): Uint8Array {
  return values[Math.floor(n / KEYSPACES) % values.length] as Uint8Array;
}

/** Writes up to `count` keys, and returns how many the store accepted before the disk was full. */
async function write(first: number, count: number): Promise<number> {
  let written = 0;
  for (; written < count; written += BATCH_KEYS) {
    const batch: BatchOperation[] = [];
    for (let n = first + written; batch.length < BATCH_KEYS; n++)
      batch.push({ type: 'put', key: keyOf(n), value: valueOf(n) });
    const code = await codeOf(() => engine.batch(batch));
    if (code === 'DISK_FULL') break;
    assert.equal(code, undefined);
  }
  return written;
}

function storeBytes(): number {
  const { runBytes, valueBytes, segmentBytes } = engine.stats();
  return runBytes + valueBytes + segmentBytes;
}

async function finishCompactions(): Promise<void> {
  const work = (): number => {
    const { flushes, compactions, diskReads } = engine.stats();
    return flushes + compactions + diskReads;
  };
  for (let polls = 0; polls < QUIET_POLLS; polls++) {
    const before = work();
    await pause(POLL_MS);
    if (work() > before) polls = 0;
    else if (engine.stats().compactionUnderWay !== undefined) polls--;
  }
}
