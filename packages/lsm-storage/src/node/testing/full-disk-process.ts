/**
 * Fills a small disk during a log write, a flush, a compaction and an opening, and then frees it by deletions. Prints the name of
 * each finished scene, and exits with an error if the store breaks a guarantee.
 *
 *     full-disk-process.ts DISK PLACE SEED ROUNDS      a small disk, and a directory on another one
 */

import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { seededRandom } from '../../contract/index.ts';
import { codeOf } from '../../testing/store.ts';
import { inlineJobs, openStorage, type BatchOperation, type OpenStorageOptions, type StorageEngine } from '../index.ts';
import { takeCrashImage } from './crash-image.ts';
import { Ledger } from './ledger.ts';
import { seededValue } from './seeded-writes.ts';
import { Ballast } from './small-disk.ts';

const [, , disk = '', place = '', seed, rounds] = process.argv;
const path = join(disk, 'store');
const ballast = new Ballast(join(disk, 'ballast'));
const random = seededRandom(Number(seed));
const MIB = 1024 * 1024;
let ledger = new Ledger();
let written = 0;

for (let round = 0; round < Number(rounds); round++) {
  await scene('the log', { memtableBytes: 64 * MIB }, fillLog);
  await scene('a flush', { memtableBytes: MIB, separateBytes: 4096 }, fillUnderFlush);
  await scene('a compaction', { memtableBytes: MIB, separateBytes: MIB, scaling: 8 }, fillUnderCompaction);
  await scene('an opening', { memtableBytes: MIB }, fillAroundOpening);
  await scene('a deletion', { memtableBytes: MIB }, emptyByDeletions);
}

async function scene(
  name: string,
  sizes: OpenStorageOptions,
  play: (engine: StorageEngine, options: OpenStorageOptions) => Promise<unknown>,
): Promise<void> {
  ledger = new Ledger();
  written = 0;
  await play(await openStorage(path, sizes), sizes);
  await assertStands(path, sizes);
  rmSync(path, { recursive: true });
  process.stdout.write(`${name}\n`);
}

/** The disk fills up in the middle of a commit group. The partly written group must do no harm, even after a crash. */
async function fillLog(engine: StorageEngine): Promise<void> {
  ballast.grow(8 * MIB);
  while ((await write(engine, 100_000)) === undefined);
  assert.ok(written > 50);
  // These writes are at least as large as the refused one, so they must be refused too.
  for (const bytes of [200_000, 112_000, 150_000]) {
    await assertRefuses(engine, bytes);
    await assertCrashStands();
  }
  ballast.remove();
  for (let i = 0; i < 20; i++) assert.equal(await write(engine, 30_000), undefined);
  await engine.close();
}

/** The flush fails first. Writes are refused once the memtables are full and cannot be flushed. */
async function fillUnderFlush(engine: StorageEngine): Promise<void> {
  while (engine.stats().memtables === 1) await write(engine, 10_000);
  await engine.settled();
  const { flushes } = engine.stats();
  while (engine.stats().memtableBytes < 0.9 * MIB) await write(engine, 10_000);
  ballast.leave(MIB / 2);
  while (engine.stats().memtables === 1) assert.equal(await write(engine, 10_000), undefined);
  assert.equal(await codeOf(() => engine.settled()), 'DISK_FULL');
  while ((await write(engine, 10_000)) === undefined);
  await assertRefuses(engine, MIB);
  await assertCrashStands();
  assert.equal(engine.stats().flushes, flushes);
  ballast.remove();
  while (engine.stats().flushes === flushes) await pause(20);
  for (let i = 0; i < 300; i++) assert.equal(await write(engine, 10_000), undefined);
  await engine.close();
}

/** The compaction fails and its output file is removed. A retry succeeds once there is space. */
async function fillUnderCompaction(engine: StorageEngine): Promise<void> {
  for (let run = 0; run < 3; run++) {
    for (let i = 0; i < 40; i++) await write(engine, 10_000);
    await engine.flush();
  }
  const before = new Set(runs());
  // Leave room for only a part of the merged run.
  ballast.leave(MIB / 4);
  assert.equal(await codeOf(() => engine.compact()), 'DISK_FULL');
  assert.equal(engine.stats().state, 'open');
  assert.equal(codeOfError(engine.stats().compactionFailure), 'DISK_FULL');
  assert.deepEqual(new Set(runs()), before);
  ledger.assertRead(engine);
  ballast.remove();
  assert.equal(await write(engine, 10_000), undefined);
  await engine.compact();
  assert.equal(engine.stats().runs, 1);
  assert.equal(runs().length, engine.stats().runFiles);
  assert.equal(engine.stats().compactionFailure, undefined);
  await engine.close();
}

/** On a full disk a store opens, reads and closes, or fails with `DISK_FULL`. It loses no data. */
async function fillAroundOpening(engine: StorageEngine, options: OpenStorageOptions): Promise<void> {
  for (let i = 0; i < 200; i++) await write(engine, 10_000);
  await engine.settled();
  ballast.grow();
  while ((await write(engine, 100_000)) === undefined);
  const closed = await codeOf(() => engine.close());
  assert.ok(closed === undefined || closed === 'DISK_FULL', String(closed));
  ballast.grow();
  for (const readOnly of [false, true]) {
    const opening = openStorage(path, { ...options, readOnly });
    const code = await codeOf(() => opening);
    assert.ok(code === undefined || (code === 'DISK_FULL' && !readOnly), String(code));
    if (code !== undefined) continue;
    const opened = await opening;
    ledger.assertRead(opened);
    const closing = await codeOf(() => opened.close());
    assert.ok(closing === undefined || closing === 'DISK_FULL', String(closing));
  }
  ballast.remove();
}

/** A store that has filled the disk accepts deletions and writes with `makesRoom`, and afterwards all writes again. */
async function emptyByDeletions(engine: StorageEngine): Promise<void> {
  const end = Buffer.from('half~');
  for (const deletion of [
    (): BatchOperation[] => [{ type: 'delete-range', from: Buffer.from('half'), to: end }],
    (): BatchOperation[] =>
      Array.from({ length: written }, (_, i) => ({ type: 'delete', key: Buffer.from(`key${i}`) })),
  ]) {
    while ((await write(engine, 20_000)) === undefined);
    const marked: BatchOperation = { type: 'put', key: Buffer.from('key0'), value: Buffer.from('-'), makesRoom: true };
    assert.equal(await ledger.write(engine, [marked]), undefined);
    assert.equal(await ledger.write(engine, deletion()), undefined);
    ledger.assertRead(engine);
    // Write more than 4 MiB, because smaller stores have no reserve.
    for (let i = 0; i < 300; i++) while ((await write(engine, 20_000)) !== undefined) await pause(20);
    while (engine.stats().reserveBytes === 0) await pause(20);
  }
  await engine.close();
}

function write(engine: StorageEngine, bytes: number): Promise<unknown> {
  const value = seededValue(random, Math.floor(bytes * (0.9 + 0.1 * random())));
  const half: BatchOperation = { type: 'put', key: Buffer.from(`half${written}`), value: value.subarray(0, bytes / 2) };
  const whole: BatchOperation = { type: 'put', key: Buffer.from(`key${written++}`), value: value.subarray(bytes / 2) };
  return ledger.write(engine, [half, whole]);
}

async function assertRefuses(engine: StorageEngine, bytes: number): Promise<void> {
  assert.equal(await write(engine, bytes), 'DISK_FULL');
  assert.equal(engine.stats().state, 'open');
  ledger.assertRead(engine);
}

/** Checks a copy of the current files, which is the state that a killed process would leave. */
async function assertCrashStands(): Promise<void> {
  const image = join(place, 'image');
  takeCrashImage(path, image);
  await assertStands(image, { jobs: inlineJobs });
  rmSync(image, { recursive: true });
}

async function assertStands(directory: string, options: OpenStorageOptions): Promise<void> {
  const engine = await openStorage(directory, options);
  ledger.assertFound(engine);
  assert.deepEqual((await engine.verify()).damage, []);
  await engine.close();
}

function runs(): string[] {
  return readdirSync(path).filter((name) => name.endsWith('.run'));
}

function codeOfError(error: Error | undefined): unknown {
  return error !== undefined && 'code' in error ? error.code : error;
}
