/**
 * Read-modify-write. A strong keyspace repeats a compare-and-set until no other writer interferes. A keyspace with
 * siblings replaces the values that were read.
 */
import { formatVersion } from '@kv/quorum';
import { abortError, type CallContext, within } from '../routing/call-context.ts';
import { onAbort } from '../routing/signals.ts';
import type { ClientPorts } from '../transport/ports.ts';
import { absentVersion, conditionOf, conflictError, holds } from '../values/conditions.ts';
import { KvError } from '../values/errors.ts';
import type { ReadOptions, SetOptions } from '../values/options.ts';
import type { Receipt, WriteResult } from '../values/receipt.ts';
import { contextText } from '../values/siblings.ts';
import type { EncodedValue } from '../values/value.ts';
import { type ChangeAnswer, writtenBy } from './change.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { SiblingsAnswer, VersionedValue } from './verdict.ts';

// oxlint-disable-next-line typescript/no-explicit-any -- A plain `UpdateResult` must fit the result of every keyspace.
export interface UpdateResult<Value = any> {
  /** `unchanged`: the key had no value, and the function returned `undefined` or `remove`. */
  readonly outcome: 'applied' | 'unchanged';
  /** The version that was written. If `unchanged`: the version that means "still has no value", or undefined with siblings. */
  readonly version: string | undefined;
  /**
   * The new value, as `get` would return it. Undefined if the key has none now, or if `get` could not read it. It is not enumerable, so
   * logs, JSON and spreads leave it out.
   */
  readonly value?: Value | undefined;
  readonly receipt: Receipt;
}

/** The value of the key, or `undefined` if the key has no value. */
export type CurrentValue = VersionedValue | undefined;

type Expiry = Pick<EncodedValue, 'ttlMs' | 'deadline'>;
type Expiring = Pick<VersionedValue, 'deadline'>;

export interface UpdateJob<Read extends CurrentValue | SiblingsAnswer> {
  readonly key: Uint8Array;
  /** Computes the new value from the read; `undefined` deletes the key. Called again if another write interfered. */
  readonly next: (read: Read) => Promise<EncodedValue | undefined>;
  readonly options: ReadOptions & SetOptions;
  /** The expiry to use if the options set no expiry. Default: the key keeps its deadline. */
  readonly usualExpiry?: Expiry;
  /** True if the call must not wait for an earlier update whose function is slow. */
  readonly skipsUpdateQueue?: boolean;
}

export type UpdatePorts = Pick<ClientPorts, 'clock' | 'timers' | 'random'>;

const firstPauseMs = 4;
const maxPauseMs = 200;

/**
 * Runs the compare-and-set loop. It checks the caller's condition against the value that it read, and makes the write conditional on that
 * version, so the check and the write are atomic.
 * @throws KvError `CONFLICT`; `TIMEOUT` if other writers kept interfering until the deadline, in which case nothing was changed
 */
export async function update(
  call: KeyspaceCall,
  ports: UpdatePorts,
  callContext: CallContext,
  job: UpdateJob<CurrentValue>,
): Promise<UpdateResult> {
  const { key, next, options } = job;
  const required = conditionOf(options);
  const wanted = call.expiryIn(options) ?? job.usualExpiry;
  let { current, receipt } = await read(call, job);
  for (let conflicts = 0; ; conflicts += 1) {
    if (!holds(required, current?.version)) throw conflictError({ version: current?.version, receipt });
    const value = await inTime(ports, callContext, next(current));
    if (value === undefined && current === undefined) {
      return { outcome: 'unchanged', version: formatVersion(absentVersion()), receipt };
    }
    const condition = current === undefined ? absent : ({ type: 'version', version: current.version } as const);
    const expiring = value && { ...value, ...(wanted ?? keptExpiry(current)) };
    // A turn gives this writer priority and delays the others, so it is claimed only after a conflict. The next try uses the turn.
    const wantsTurn = conflicts % 2 === 1;
    const answer = await call.change(key, expiring, { condition, wantCurrent: true, wantsTurn }, options);
    if (answer.outcome === 'applied') return applied(writtenBy(answer, value === undefined));
    if (required.type !== 'none') throw conflictError(answer);
    if (!wantsTurn) await pause(ports, conflicts, callContext);
    if (callContext.deadline - ports.clock.monotonicMs() < 1) throw outrun(answer);
    ({ current, receipt } = currentIn(answer) ?? (await read(call, job)));
  }
}

/**
 * Normally writes once, because concurrent writes become siblings. If the key has too many of them, it reads again and
 * replaces those too.
 * @throws KvError
 */
export async function updateSiblings(
  call: KeyspaceCall,
  ports: UpdatePorts,
  callContext: CallContext,
  { key, next, options }: UpdateJob<SiblingsAnswer>,
): Promise<UpdateResult> {
  const wanted = call.expiryIn(options);
  for (let refusals = 0; ; refusals += 1) {
    const read = await call.readSiblings(key, options);
    const value = await inTime(ports, callContext, next(read));
    const { deadline, ttlMs } = wanted ?? keptExpiry(longestOf(read));
    const writing = { ...options, ttlMs, expiresAt: undefined, context: contextText(read.context) };
    try {
      if (value !== undefined) return applied(await call.write(key, { ...value, deadline }, writing));
      if (read.siblings.length > 0) return applied(await call.write(key, undefined, writing));
      return { outcome: 'unchanged', version: undefined, receipt: read.receipt };
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'TOO_MANY_SIBLINGS')) throw error;
      if (!(await pause(ports, refusals, callContext))) throw error;
    }
  }
}

/** The caller's function runs within the call's timeout, because other updates of the key may be queued behind it. */
function inTime<Result>(ports: UpdatePorts, callContext: CallContext, waited: Promise<Result>): Promise<Result> {
  return within(callContext, ports, { waited, asked: 'function', question: 'with the new value' });
}

/** Returns the default expiry of an update. An existing key keeps its expiry, and a new key gets the keyspace's default. */
function keptExpiry(current: Expiring | undefined): Expiry {
  if (current === undefined) return {};
  return current.deadline === undefined ? { ttlMs: 0 } : { deadline: current.deadline };
}

/** Returns the sibling that expires last. */
function longestOf({ siblings }: SiblingsAnswer): Expiring | undefined {
  const isLonger = (a: Expiring, b: Expiring): boolean => (a.deadline ?? Infinity) >= (b.deadline ?? Infinity);
  return siblings.reduce<Expiring | undefined>(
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

async function read(call: KeyspaceCall, { key, options }: UpdateJob<CurrentValue>): Promise<Known> {
  const answer = await call.read(key, options);
  return { current: answer.found ? answer : undefined, receipt: answer.receipt };
}

/** Returns the state of the key that a conflict reported, or undefined if the reply lacks the value. */
function currentIn({ version, current, receipt }: Conflict): Known | undefined {
  if (version === undefined) return { current: undefined, receipt };
  return current && { current: { version, ...current }, receipt };
}

function outrun({ version, receipt }: Conflict): KvError {
  const found = version === undefined ? '' : `; the key last had the version ${formatVersion(version)}`;
  const message = `other clients kept changing the key until the deadline${found}`;
  return new KvError('TIMEOUT', message, { outcome: 'rejected', receipt });
}

/**
 * Waits for a random time that grows with each conflict, so that writers of one key do not retry at the same moment.
 * Ends by the deadline of the call, and returns true if time is left.
 * @throws KvError ABORTED
 */
export function pause(
  { clock, timers, random }: UpdatePorts,
  conflicts: number,
  callContext: CallContext,
): Promise<boolean> {
  const longest = Math.min(maxPauseMs, firstPauseMs * 2 ** Math.min(conflicts, 10));
  const pauseMs = Math.min(random.next() * longest, callContext.deadline - clock.monotonicMs());
  return new Promise((resolve, reject) => {
    const timer = timers.set(pauseMs, () => {
      forget();
      resolve(callContext.deadline - clock.monotonicMs() >= 1);
    });
    const forget = onAbort(callContext.signal, () => {
      timer.cancel();
      reject(abortError(callContext));
    });
  });
}
