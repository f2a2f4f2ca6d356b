/**
 * Lets concurrent gets of a popular key share one read of its replicas. A get shares only a read that begins after the get has
 * arrived. So it sees every write that was acknowledged before, exactly as a read of its own would.
 *
 * While two reads of a key run, further gets gather in a {@link Group}. The group's read begins when one of those reads ends.
 */
import { compareKeys } from '@kv/anti-entropy';
import type { ReadFailure, Receipt } from '@kv/quorum';
import { RequestLedger } from '@kv/quorum/internal';
import type { Sleeper } from '@kv/wire';
import { crc32, type Tenant } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { GetRequest } from '../../base/requests.ts';
import type { Origin } from '../../base/tenants.ts';
import type { RequestContext } from './request-driver.ts';
import type { RequestPlan } from './request-plan.ts';

export type ReadContext = RequestContext<RequestPlan>;

interface FailedRead {
  readonly outcome: ReadFailure;
  readonly receipt: Receipt;
}

/**
 * @param nowMs the wall time against which the result's values expire
 * @param isShared true if other gets have the same result, with the same bytes
 */
export type ReadDone<Result> = (result: Result | FailedRead, nowMs: number, isShared?: boolean) => void;

/** Reads the keys of one kind of keyspace. */
export interface Reader<Result> {
  /** The wall time against which values expire, in milliseconds since 1970. */
  nowMs(): number;
  /** Reads the key, and counts the get. */
  read(context: ReadContext, done: ReadDone<Result>): void;
  /** Counts a get that shared the read of another get. */
  count(context: ReadContext, result: Result | FailedRead, nowMs: number, tookMs: number): void;
}

export interface Get<Result> {
  readonly request: GetRequest;
  readonly context: ReadContext;
  readonly done: ReadDone<Result>;
}

/** The gets that share one read. */
interface Group<Result> extends Sleeper {
  /** The gets that have no answer yet. */
  gets: Get<Result>[];
  wakesAt: number;
}

/**
 * The number of concurrent reads of a key before gets share one. With a limit of one, the second of two gets would take twice
 * as long over a slow link.
 */
const maxUnsharedReads = 2;
/**
 * The longest wait for a read to begin. The alarm may add a few milliseconds. Lower: a slow disk gets more reads. Higher: gets wait
 * longer beside reads that are stuck.
 */
const maxWaitMs = 40;
/** A get waits for at most this share of its timeout. */
const waitShare = 1 / 4;
/** V8 stores numbers of up to 30 bits without an allocation. */
const mask = 2 ** 30 - 1;
/** Shared reads are a separate tenant at the disks, so that no get waits behind the backlog of another get's client. */
const sharedTenant: Tenant = { owner: mask, connection: 0 };

type SharedGetsParts = Uses<'alarm' | 'clock' | 'tracer'>;

export type MakeSharedGets = <Result>(parts: SharedGetsParts, reader: Reader<Result>) => SharedGets<Result>;

export class SharedGets<Result> {
  readonly reader: Reader<Result>;
  readonly #parts: SharedGetsParts;
  /** The number of running reads, by the checksum of their key. Keys with one checksum may wait for each other, but share nothing. */
  readonly #running = new Map<number, number>();
  /** The groups whose read has not begun, by the same checksum. */
  readonly #waiting = new Map<number, Group<Result>[]>();

  constructor(parts: SharedGetsParts, reader: Reader<Result>) {
    this.#parts = parts;
    this.reader = reader;
  }

  get(get: Get<Result>): void {
    const { request, context, done } = get;
    const checksum = (crc32(request.key) ^ context.keyspaceId) & mask;
    // A traced get needs its own read, because the spans of the replicas can have only one parent.
    const isTraced = request.traceparent !== undefined && this.#parts.tracer !== undefined;
    const mayShare = !isTraced && request.isForWatch !== true;
    if (mayShare && (this.#running.get(checksum) ?? 0) >= maxUnsharedReads) this.#wait(checksum, get);
    else this.#read(checksum, context, done);
  }

  /** Runs a read. When it ends, the groups that wait for its key begin. */
  #read(checksum: number, context: ReadContext, done: ReadDone<Result>, firstDeadline?: number): void {
    const { keyspaceId, plan, planAgain, startedAt, deadline, nowMs, origin, refused: refuse } = context;
    this.#running.set(checksum, (this.#running.get(checksum) ?? 0) + 1);
    let isRunning = true;
    // Answers before it ends the read, because the callback may start further gets, which can then still join a waiting group.
    const ending =
      <Values extends unknown[]>(answer: (...values: Values) => void) =>
      (...values: Values): void => {
        try {
          answer(...values);
        } finally {
          if (isRunning) this.#release(checksum);
          isRunning = false;
        }
      };
    const refused = refuse && ending(refuse);
    try {
      const read =
        firstDeadline === undefined
          ? { keyspaceId, plan, planAgain, startedAt, deadline, nowMs, origin, refused }
          : { keyspaceId, plan, planAgain, startedAt, deadline, nowMs, origin, refused, firstDeadline };
      this.reader.read(read, ending(done));
    } catch (error) {
      ending(() => undefined)();
      throw error;
    }
  }

  #release(checksum: number): void {
    const others = (this.#running.get(checksum) ?? 1) - 1;
    if (others === 0) this.#running.delete(checksum);
    else this.#running.set(checksum, others);
    if (this.#waiting.size > 0) this.#beginGroups(checksum);
  }

  #wait(checksum: number, get: Get<Result>): void {
    const { alarm } = this.#parts;
    const { startedAt, deadline } = get.context;
    const wakesAt = startedAt + Math.min(maxWaitMs, waitShare * (deadline - startedAt));
    const groups = this.#waiting.get(checksum) ?? [];
    const group = groups.find(({ gets: [first] }) => first !== undefined && isSameRead(first, get));
    if (group !== undefined) {
      group.gets.push(get);
      group.wakesAt = Math.min(group.wakesAt, wakesAt);
      return alarm.heed(group);
    }
    const added = { gets: [get], operationId: 0, wakesAt, wake: (): void => this.#beginGroups(checksum) };
    this.#waiting.set(checksum, [...groups, added]);
    alarm.add(added);
  }

  #beginGroups(checksum: number): void {
    const groups = this.#waiting.get(checksum) ?? [];
    this.#waiting.delete(checksum);
    for (const group of groups) this.#parts.alarm.delete(group);
    for (const { gets } of groups) this.#begin(checksum, gets);
  }

  /** The read uses the context of the get with the latest deadline. The alarm ends the other gets at their own deadlines. */
  #begin(checksum: number, gets: readonly Get<Result>[]): void {
    const { alarm, clock } = this.#parts;
    const leader = gets.reduce((a, b) => (b.context.deadline > a.context.deadline ? b : a));
    const others = gets.filter((get) => get !== leader);
    const wake = (now: number): void => this.#expire(followers, now);
    const followers: Group<Result> = { gets: others, operationId: 0, wakesAt: earliestDeadline(others), wake };
    const { keyspaceId, planAgain, deadline } = leader.context;
    const startedAt = clock.monotonicMs();
    const origin = originAt(startedAt, leader.context, others.length > 0);
    const done: ReadDone<Result> = (result, nowMs) => {
      alarm.delete(followers);
      leader.done(result, nowMs, followers.gets.length > 0);
      for (const get of followers.gets) this.#answer(get, result, nowMs, origin);
    };
    const refused = (error: RequestError): void => {
      alarm.delete(followers);
      for (const get of [leader, ...followers.gets]) {
        if (get.context.refused === undefined) this.#fail(get, 'unavailable');
        else get.context.refused(error);
      }
    };
    alarm.add(followers);
    let plan: RequestPlan;
    try {
      plan = planAgain(keyspaceId);
    } catch (error) {
      if (error instanceof RequestError) return refused(error);
      throw error;
    }
    const nowMs = this.reader.nowMs();
    const context = { keyspaceId, plan, planAgain, startedAt, deadline, nowMs, origin, refused };
    this.#read(checksum, context, done, followers.wakesAt < deadline ? followers.wakesAt : undefined);
  }

  #expire(group: Group<Result>, now: number): void {
    const late = group.gets.filter(({ context }) => context.deadline <= now);
    group.gets = group.gets.filter(({ context }) => context.deadline > now);
    group.wakesAt = earliestDeadline(group.gets);
    for (const get of late) this.#fail(get, 'timed-out');
  }

  #fail(get: Get<Result>, outcome: ReadFailure): void {
    const { plan, nowMs } = get.context;
    const receipt = new RequestLedger(plan, 0).receipt({ mode: 'strict', got: 0 });
    this.#answer(get, { outcome, receipt }, nowMs);
  }

  /** @param ofRead tells which replica the read has waited for */
  #answer({ context, done }: Get<Result>, result: Result | FailedRead, nowMs: number, ofRead?: Origin): void {
    if (context.origin !== undefined) context.origin.awaited = ofRead?.awaited;
    this.reader.count(context, result, nowMs, this.#parts.clock.monotonicMs() - context.startedAt);
    done(result, nowMs, true);
  }
}

/** For each option of a get: true if two gets can share a read only when the option has the same value in both. */
const mustAgree: Readonly<Record<Exclude<keyof GetRequest, 'keyspace' | 'key'>, boolean>> = {
  r: true,
  level: true,
  sloppy: true,
  askFirst: true,
  canFailOver: true,
  // Each get keeps its own deadline and latency, and decodes the result itself.
  timeoutMs: false,
  arrivedAt: false,
  codecs: false,
  // Pages change only how the messages travel.
  isPaged: false,
  // A shared read has a tenant of its own.
  tenant: false,
  // Gets that this node traces, and those of watches, never wait for a shared read.
  traceparent: false,
  isForWatch: false,
};
const comparedOptions = (Object.keys(mustAgree) as (keyof typeof mustAgree)[]).filter((name) => mustAgree[name]);

function isSameRead<Result>(a: Get<Result>, b: Get<Result>): boolean {
  return (
    a.context.keyspaceId === b.context.keyspaceId &&
    comparedOptions.every((name) => a.request[name] === b.request[name]) &&
    compareKeys(a.request.key, b.request.key) === 0
  );
}

function earliestDeadline(gets: readonly { readonly context: ReadContext }[]): number {
  return gets.reduce((first, { context }) => Math.min(first, context.deadline), Number.POSITIVE_INFINITY);
}

/** Returns the origin of a read that begins `now`, after its get has waited. */
function originAt(now: number, { origin, startedAt }: ReadContext, isShared: boolean): Origin {
  const tenant = isShared ? sharedTenant : origin?.tenant;
  const waitMs = (origin?.waitMs ?? 0) + now - startedAt;
  return { traceparent: undefined, tenant, waitMs, awaited: undefined, deletedKeys: 0 };
}
