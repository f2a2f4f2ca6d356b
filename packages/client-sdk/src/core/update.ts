/**
 * Read, change and write in one: by compare-and-set, until no other writer came between, or in a keyspace with siblings in
 * place of what was read.
 */
import { formatVersion } from '@kv/quorum';
import { abortError, type Call, within } from './call.ts';
import { type ChangeAnswer, writtenBy } from './change.ts';
import { absentVersion, conditionOf, conflictError, holds } from './conditions.ts';
import { KvError } from './errors.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { UpdateResult } from './keyspace.ts';
import { type CallOptions, checkedTtl, type Conditions, type SetOptions } from './options.ts';
import type { ClientPorts } from './ports.ts';
import type { Receipt, WriteResult } from './receipt.ts';
import { contextText } from './siblings.ts';
import { onAbort } from './signals.ts';
import type { EncodedValue } from './value.ts';
import type { SiblingsAnswer, ToldValue } from './verdict.ts';

/** The value of the key; `undefined`: it has none. */
export type CurrentValue = ToldValue | undefined;

type Mortal = Pick<ToldValue, 'deadline'>;

export interface UpdateJob<Read extends CurrentValue | SiblingsAnswer> {
  readonly key: Uint8Array;
  /** Makes the new value from what was read; `undefined` deletes the key. Called again if another write came between. */
  readonly next: (read: Read) => Promise<EncodedValue | undefined>;
  readonly options: CallOptions & Conditions & Pick<SetOptions, 'ttlMs' | 'context'>;
}

export type UpdatePorts = Pick<ClientPorts, 'clock' | 'timers' | 'random'>;

const firstPauseMs = 4;
const longestPauseMs = 200;

/**
 * The caller's condition is checked against each value that is read, and the write depends on this value: so both are one step.
 * @throws KvError `CONFLICT`; `TIMEOUT` when others kept coming between until the deadline: then nothing was changed
 */
export async function update(
  inside: KeyspaceCall,
  ports: UpdatePorts,
  call: Call,
  job: UpdateJob<CurrentValue>,
): Promise<UpdateResult> {
  const { key, next, options } = job;
  const required = conditionOf(options);
  let { current, receipt } = await read(inside, job);
  for (let conflicts = 0; ; conflicts += 1) {
    if (!holds(required, current?.version)) throw conflictError({ version: current?.version, receipt });
    const value = await inTime(ports, call, next(current));
    if (value === undefined && current === undefined) {
      return { outcome: 'unchanged', version: formatVersion(absentVersion()), receipt };
    }
    const condition = current === undefined ? absent : ({ type: 'version', version: current.version } as const);
    const living = value && { ...value, ...lifeOf(current, options) };
    const answer = await inside.change(key, living, { condition, wantCurrent: true }, options);
    if (answer.outcome === 'applied') return applied(writtenBy(answer, value === undefined));
    if (required.type !== 'none') throw conflictError(answer);
    await pause(ports, conflicts, call);
    if (call.deadline - ports.clock.monotonicMs() < 1) throw outrun(answer);
    ({ current, receipt } = currentIn(answer) ?? (await read(inside, job)));
  }
}

/**
 * Once is enough where nothing is lost: what others wrote meanwhile stands beside what is written here. Unless that is as much as the
 * key may have: then it is read again, and what is written replaces it.
 * @throws KvError
 */
export async function updateSiblings(
  inside: KeyspaceCall,
  ports: UpdatePorts,
  call: Call,
  { key, next, options }: UpdateJob<SiblingsAnswer>,
): Promise<UpdateResult> {
  for (let refusals = 0; ; refusals += 1) {
    const read = await inside.readSiblings(key, options);
    const value = await inTime(ports, call, next(read));
    const { deadline, ...life } = lifeOf(longestOf(read), options);
    const writing = { ...options, ...life, context: contextText(read.context) };
    try {
      if (value !== undefined) return applied(await inside.write(key, { ...value, deadline }, writing));
      if (read.siblings.length > 0) return applied(await inside.write(key, undefined, writing));
      return { outcome: 'unchanged', version: undefined, receipt: read.receipt };
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'TOO_MANY_SIBLINGS')) throw error;
      await pause(ports, refusals, call);
      if (call.deadline - ports.clock.monotonicMs() < 1) throw error;
    }
  }
}

/** The caller's function is part of the call: others may wait for it to end. */
function inTime<Result>(ports: UpdatePorts, call: Call, waited: Promise<Result>): Promise<Result> {
  return within(call, ports, { waited, asked: 'function', question: 'what the key is to have' });
}

/** A key keeps its deadline, or that it has none, unless the caller says otherwise; a new one lives as the keyspace says. */
function lifeOf(
  current: Mortal | undefined,
  { ttlMs }: Pick<SetOptions, 'ttlMs'>,
): Pick<EncodedValue, 'ttlMs' | 'deadline'> {
  if (ttlMs !== undefined) return { ttlMs: checkedTtl(ttlMs) };
  if (current === undefined) return {};
  return current.deadline === undefined ? { ttlMs: 0 } : { deadline: current.deadline };
}

/** Of several siblings the one that lives longest. */
function longestOf({ siblings }: SiblingsAnswer): Mortal | undefined {
  const isLonger = (a: Mortal, b: Mortal): boolean => (a.deadline ?? Infinity) >= (b.deadline ?? Infinity);
  return siblings.reduce<Mortal | undefined>(
    (longest, next) => (longest && isLonger(longest, next) ? longest : next),
    undefined,
  );
}

function applied({ version, receipt }: WriteResult): UpdateResult {
  return { outcome: 'applied', version, receipt };
}

const absent = { type: 'absent' } as const;

type Conflict = Extract<ChangeAnswer, { outcome: 'conflict' }>;

interface Known {
  readonly current: CurrentValue;
  readonly receipt: Receipt;
}

async function read(inside: KeyspaceCall, { key, options }: UpdateJob<CurrentValue>): Promise<Known> {
  const answer = await inside.read(key, options);
  return { current: answer.found ? answer : undefined, receipt: answer.receipt };
}

/** What a conflict told; `undefined` when it did not tell the value. */
function currentIn({ version, current, receipt }: Conflict): Known | undefined {
  if (version === undefined) return { current: undefined, receipt };
  return current && { current: { version, ...current }, receipt };
}

function outrun({ version, receipt }: Conflict): KvError {
  const found = version === undefined ? '' : `; the key had the version ${formatVersion(version)} last`;
  const message = `other clients changed the key again and again until the deadline${found}`;
  return new KvError('TIMEOUT', message, { outcome: 'rejected', receipt });
}

/**
 * Waits for a random time, longer with each conflict, so that writers of one key get out of step. Ends by the deadline of the call.
 * @throws KvError ABORTED
 */
function pause({ clock, timers, random }: UpdatePorts, conflicts: number, call: Call): Promise<void> {
  const longest = Math.min(longestPauseMs, firstPauseMs * 2 ** Math.min(conflicts, 10));
  const pauseMs = Math.min(random.next() * longest, call.deadline - clock.monotonicMs());
  return new Promise((resolve, reject) => {
    const timer = timers.set(pauseMs, () => {
      forget();
      resolve();
    });
    const forget = onAbort(call.signal, () => {
      timer.cancel();
      reject(abortError(call));
    });
  });
}
