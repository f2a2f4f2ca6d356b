/**
 * Puts a store through one disk fault after another, and prints the outcome of each.
 *
 *     faulty-process.ts DIRECTORY SEED ROUNDS
 *
 * The plan's path is in FAULTY_DISK_PLAN, the store in DIRECTORY/store. Exits with an error if the store breaks a guarantee.
 */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { seededRandom } from '../../contract/index.ts';
import { StorageError, inlineJobs, openStorage, repairStorage } from '../index.ts';
import type { OpenStorageOptions, StorageEngine } from '../index.ts';
import { codeOf } from '../../testing/store.ts';
import { takeCrashImage } from './crash-image.ts';
import { FAULTS, type Fault, type FaultReport, type Outcome } from './faults.ts';
import { FaultyDisk } from './faulty-disk.ts';
import { Ledger } from './ledger.ts';
import { seededWrite } from './seeded-writes.ts';

const [, , directory = '', seedText, roundsText] = process.argv;
const [seed, rounds] = [Number(seedText), Number(roundsText)];
const path = join(directory, 'store');
const WRITES = 30;
const IN_FLIGHT = 4;
const SIZES: OpenStorageOptions = { memtableBytes: 64 * 1024, blockBytes: 1024, cacheBytes: 64 * 1024, scaling: 0 };

const disk = new FaultyDisk(process.env['FAULTY_DISK_PLAN'] ?? '');
const random = seededRandom(seed);
/**
 * For each fault, the highest call number at which a later round may inject it. It is lowered if a round made too few calls to reach
 * it.
 */
const reach = FAULTS.map(({ within }) => 3 * within);
const ledger = new Ledger();
let written = 0;

for (let round = 0; round < rounds; round++) {
  const which = round % FAULTS.length;
  const fault = FAULTS[which] as Fault;
  const from = 1 + Math.floor(random() * (round === which ? fault.within : (reach[which] as number)));
  const arm = (): void => disk.arm({ ...fault.plan, from });
  try {
    const outcome = await live(fault, arm);
    if (disk.struck === 0) reach[which] = Math.max(1, disk.seen);
    const report: FaultReport = { fault: fault.name, from, struck: disk.struckCalls, outcome };
    process.stdout.write(`${JSON.stringify(report)}\n`);
  } catch (cause) {
    throw new Error(`seed ${seed}, round ${round}, ${fault.name} from call ${from} on`, { cause });
  }
}

/** Opens, writes and closes the store with the fault in one phase. Then checks the store on a healthy disk. */
async function live(fault: Fault, arm: () => void): Promise<Outcome> {
  if (fault.during === 'repair') await repair(arm);
  if (fault.during === 'opening') arm();
  const engine = await openStorage(path, SIZES).catch(assertStorageError);
  if (engine === undefined) return recoverWith('not opened');
  disk.disarm();
  ledger.settle(engine);
  if (fault.during === 'writing') arm();
  const refused = await writeAll(engine);
  if (refused || isPoisoned(engine)) await crash();
  disk.disarm();
  await settle(engine);
  const poisoned = isPoisoned(engine);
  ledger.assertRead(engine);
  if (poisoned) await assertPoisoned(engine);
  else await goOn(engine);
  if (fault.during === 'checkpoint' && !poisoned) await checkpoint(engine, arm);
  if (fault.during === 'closing') arm();
  const closed = await codeOf(() => engine.close());
  return recoverWith(poisoned ? 'poisoned' : refused ? 'refused' : closed === undefined ? 'unharmed' : 'not closed');
}

async function recoverWith(outcome: Outcome): Promise<Outcome> {
  disk.disarm();
  const engine = await openStorage(path, SIZES);
  ledger.settle(engine);
  const { damage } = await engine.verify();
  if (damage.length > 0) throw new AggregateError(damage, 'damage is left');
  await engine.settled();
  await engine.close();
  return outcome;
}

/** Writes and flushes. Returns true if a write or the flush failed with `DISK_FULL`. */
async function writeAll(engine: StorageEngine): Promise<boolean> {
  const codes: Promise<unknown>[] = [];
  for (let i = 0; i < WRITES; i++) {
    codes.push(ledger.write(engine, seededWrite(seed, written++)));
    if (i >= IN_FLIGHT) await codes[i - IN_FLIGHT];
    if (i % 11 === 10) await codeOf(() => engine.get(Buffer.from(`key${10 + i}`)));
  }
  const refused = (await Promise.all(codes)).includes('DISK_FULL');
  return refused || (await codeOf(() => engine.flush())) === 'DISK_FULL';
}

/** Checks a copy of the current files, which is the state that a killed process would leave. */
async function crash(): Promise<void> {
  const image = join(directory, '..', 'image');
  takeCrashImage(path, image);
  const engine = await openStorage(image, { ...SIZES, jobs: inlineJobs });
  ledger.assertFound(engine);
  await engine.close();
}

/** Makes a checkpoint under the fault. If that fails, a retry with the same name must succeed. */
async function checkpoint(engine: StorageEngine, arm: () => void): Promise<void> {
  arm();
  const failed = (await engine.checkpoint('copy').catch(assertStorageError)) === undefined;
  disk.disarm();
  await settle(engine);
  ledger.assertRead(engine);
  if (isPoisoned(engine)) return rmSync(join(path, 'checkpoints'), { recursive: true, force: true });
  if (failed) await engine.checkpoint('copy');
  const copy = await openStorage(join(path, 'checkpoints/copy'), { ...SIZES, readOnly: true });
  ledger.assertRead(copy);
  await copy.close();
  rmSync(join(path, 'checkpoints'), { recursive: true });
}

/** Repairs the store under the fault. If that fails, a retry must succeed. */
async function repair(arm: () => void): Promise<void> {
  arm();
  const report = await repairStorage(path).catch(assertStorageError);
  disk.disarm();
  if (report === undefined) await repairStorage(path);
}

async function assertPoisoned(engine: StorageEngine): Promise<void> {
  const code = await codeOf(() => engine.put(Buffer.from('after'), Buffer.from('the failure')));
  if (code !== 'POISONED') throw new Error(`a write to a poisoned store ended with ${String(code)}`);
  ledger.assertRead(engine);
}

/** Waits for background work, in up to three attempts: one flush and one compaction may still fail with a fault from before `disarm`. */
async function settle(engine: StorageEngine): Promise<void> {
  for (let thread = 0; thread < 2; thread++) await engine.settled().catch(assertStorageError);
  if (!isPoisoned(engine)) await engine.settled();
}

function isPoisoned(engine: StorageEngine): boolean {
  return engine.stats().state === 'poisoned';
}

/** Checks that writes succeed again without a reopening. */
async function goOn(engine: StorageEngine): Promise<void> {
  const code = await ledger.write(engine, seededWrite(seed, written++));
  if (code !== undefined) throw new Error('a write failed on a disk that is well again', { cause: code });
  ledger.assertRead(engine);
}

function assertStorageError(error: unknown): undefined {
  if (!(error instanceof StorageError)) throw error;
}
