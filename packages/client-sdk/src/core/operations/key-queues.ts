/**
 * Keeps one client's writes to a key in call order. Nodes may refuse, forward and delay each request on its own, so a
 * request starts only when the earlier ones for its keys have ended. Four rules keep a hot key fast:
 *
 * - Consecutive writes of one group commute, and run together.
 * - Other waiting writes of one strong key share a request (shared-request.ts).
 * - Blind writes replace whatever the key has. The client sends only the last of a backlog, which settles the others.
 * - A conflict also settles the writes with the same condition that were waiting right behind it.
 *
 * A call joins the queues of all its keys at once. So it waits only for earlier calls, and no deadlock is possible.
 */
import { compareVersions, type Version } from '@kv/quorum';
import { maxOrderedChanges, nameOfBytes } from '@kv/wire/internal';
import type { CallContext } from '../routing/call-context.ts';
import { type QueuePorts, QueueWait } from '../routing/queue-wait.ts';
import type { Request } from '../routing/request.ts';
import type { SendQueue } from '../routing/send-queue.ts';
import { KvError } from '../values/errors.ts';
import type { WriteResult } from '../values/receipt.ts';
import type { ChangeAnswer } from './change.ts';
import { type RunRequest, sendTogether, SharedChange } from './shared-request.ts';
import { supersededBy, versionBelow } from './write-order.ts';

/** The shortest backlog in which writes are skipped. In a shorter backlog every write is sent, and has its own outcome. */
const minSkipped = 8;
/**
 * The maximum number of writes that one later write may replace. It limits the search through the queue, and how many calls depend on one
 * outcome.
 */
const maxSkipped = 1024;
/** The size limit of a shared request. A higher limit saves round trips for large values, but delays writes more on a slow link. */
const maxSharedBytes = 64 * 1024;

export interface OrderTerms {
  /** The write's group for each of its keys. Writes of one group commute. A write without a group runs alone. */
  readonly groups?: readonly (string | undefined)[] | undefined;
  /** The size of the call's request, in bytes. Undefined for a call that makes several requests. */
  readonly bytes?: number | undefined;
  /** Set for a blind write. Nodes may refuse a kind of write, so a write is skipped only after another of its kind has succeeded. */
  readonly blindKind?: string | undefined;
  /**
   * Identifies the replicas that a write needs, in a last-write-wins keyspace. A write can supersede only writes with the same `quorum`.
   */
  readonly quorum?: string | undefined;
  /** Identifies the write's condition. A node would refuse all writes with the same `condition` with the same conflict. */
  readonly condition?: string | undefined;
  /** Set for a write to one strong key, which may share a request with others. Its result is then a `ChangeAnswer`. */
  readonly change?: Request<ChangeAnswer> | undefined;
}

export interface KeyQueuesDependencies {
  readonly ports: QueuePorts;
  readonly sendQueue: Pick<SendQueue, 'reserve' | 'writeMs'>;
  readonly run: RunRequest;
}

interface KeyQueue {
  readonly name: string;
  first?: Place | undefined;
  last?: Place | undefined;
  /** The number of running calls and shared requests. */
  running: number;
  /**
   * The actor of the latest version issued for this key. The clock gets a new actor when it is set back, so a different actor means that
   * versions may be out of order.
   */
  actor?: string;
  succeededKinds?: Set<string>;
  /** The moment since which writes fail because the key is unavailable, in monotonic milliseconds. Otherwise undefined. */
  failingSince?: number | undefined;
  /**
   * True from a write that the owners left undecided until they answer a write. Meanwhile a shared request carries only one change, as a
   * probe.
   */
  needsProbe?: boolean;
  /** Aborted when no call waits for the key any more. */
  awaited?: AbortController;
}

/** An entry in the doubly linked list of a key. */
interface Place {
  readonly ticket: Ticket;
  readonly queue: KeyQueue;
  previous: Place | undefined;
  next: Place | undefined;
  group: string | undefined;
}

export class KeyQueues {
  /** The number of tickets so far. */
  taken = 0;
  readonly dependencies: KeyQueuesDependencies;
  readonly #queues = new Map<string, KeyQueue>();

  constructor(dependencies: KeyQueuesDependencies) {
    this.dependencies = dependencies;
  }

  /** @param keys without duplicates */
  take(keyspace: string, keys: readonly Uint8Array[]): Ticket {
    this.taken += 1;
    return new Ticket(this, keyspace, keys);
  }

  append(ticket: Ticket, name: string): Place {
    const queue = this.#queues.get(name) ?? { name, first: undefined, last: undefined, running: 0 };
    const place: Place = { ticket, queue, previous: queue.last, next: undefined, group: undefined };
    if (queue.last) queue.last.next = place;
    else this.#queues.set(name, queue);
    queue.first ??= place;
    queue.last = place;
    return place;
  }

  remove({ queue, previous, next }: Place): void {
    if (previous) previous.next = next;
    else queue.first = next;
    if (next) next.previous = previous;
    else queue.last = previous;
    if (queue.first) return;
    this.#queues.delete(queue.name);
    queue.awaited?.abort();
  }
}

const noTerms: OrderTerms = {};

/** The places of one call in the queues of its keys. */
export class Ticket {
  readonly #queues: KeyQueues;
  readonly #number: number;
  /** The number of the newest ticket at the time when this ticket started. Only calls up to that number may share this write's conflict. */
  #latestAtStart = 0;
  /** Empty once the ticket has ended. */
  #places: readonly Place[];
  #call: CallContext | undefined;
  #terms: OrderTerms = noTerms;
  /** Set while the call is ready to run, but waits for earlier calls. */
  #wait: QueueWait | undefined;
  #isRunning = false;
  /** Set once the write has stopped waiting and joined a shared request. */
  #shared: SharedChange | undefined;
  /** In last-write-wins keyspaces: the latest version of this write. */
  #version: Version | undefined;
  /**
   * An upper bound for this write's version. It is set if a later write may have been applied, so that this write cannot overwrite the
   * later one.
   */
  #ceiling: Version | undefined;
  /** The result of this write once a later write has been applied. This write must then not start. */
  #superseded: WriteResult | undefined;

  constructor(queues: KeyQueues, keyspace: string, keys: readonly Uint8Array[]) {
    this.#queues = queues;
    this.#number = queues.taken;
    this.#places = keys.map((key) => queues.append(this, `${keyspace}/${nameOfBytes(key)}`));
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  /**
   * Calls `send` once the call reaches the front of its queues. For later requests of a running call, calls `send` at once.
   * @throws KvError TIMEOUT, UNREACHABLE, ABORTED, QUEUE_FULL, and as `send`
   */
  run<Result>(call: CallContext, terms: OrderTerms, send: () => Promise<Result>): Promise<Result> {
    if (this.#isRunning || this.#places.length === 0) return send();
    this.#call = call;
    this.#terms = terms;
    this.#shared = undefined;
    this.#places.forEach((place, index) => (place.group = terms.groups?.[index]));
    const result = this.#superseded || this.#mayStart ? this.#start(send) : this.#startLater(call, send);
    this.#advance(this.#places);
    return result;
  }

  /** Like {@link run}, for a running write that no node has applied. It keeps its place, and then runs alone. */
  runAgain<Result>(call: CallContext, terms: OrderTerms, send: () => Promise<Result>): Promise<Result> {
    this.#setRunning(false);
    return this.run(call, { ...terms, groups: undefined }, send);
  }

  /**
   * In last-write-wins keyspaces: returns the version for a write, given the client's next stamp. Returns undefined if the version could be
   * out of order with the other running writes, because this write already had a version or the clock was set back. The write must then
   * {@link runAgain}.
   */
  claimVersion(stamp: Version): Version | undefined {
    const { queue } = this.#places[0] as Place;
    const isAlone = queue.running === 1 && !this.#superseded;
    if (!isAlone && (this.#version || stamp.actor !== (queue.actor ?? stamp.actor))) return undefined;
    queue.actor = stamp.actor;
    return (this.#version = lower(stamp, this.#ceiling));
  }

  /** Leaves the queues, with the outcome of the call. Must be called even if the call never ran. Idempotent. */
  end(result?: unknown, error?: unknown): void {
    const places = this.#places;
    const failure = error instanceof KvError ? error : undefined;
    if (places.length > 0 && (this.#isRunning || this.#shared)) {
      if (this.#isRunning) this.#setRunning(false);
      const { clock } = this.#queues.dependencies.ports;
      const isUnavailable = failure?.retryable && failure.code !== 'BUSY' && !this.#call?.hasOwnTimeout;
      for (const { queue } of places) {
        queue.failingSince = isUnavailable ? (queue.failingSince ?? clock.monotonicMs()) : undefined;
        if (failure && wasUndecided(failure)) queue.needsProbe = true;
        else if (result !== undefined || failure?.code === 'CONFLICT') queue.needsProbe = false;
      }
      if (result !== undefined || failure?.outcome === 'unknown')
        this.#endBlindWrite(result as WriteResult | undefined);
      if (failure?.code === 'CONFLICT' && this.#terms.condition) this.#shareConflict(failure);
    }
    this.#places = [];
    for (const place of places) this.#queues.remove(place);
    this.#advance(places);
  }

  get #mayStart(): boolean {
    return this.#places.every(({ queue, previous, group }) =>
      previous ? group !== undefined && group === previous.group && previous.ticket.#isRunning : queue.running === 0,
    );
  }

  #setRunning(isRunning: boolean): void {
    this.#isRunning = isRunning;
    for (const { queue } of this.#places) queue.running += isRunning ? 1 : -1;
  }

  #start<Result>(send: () => Promise<Result>): Promise<Result> {
    if (this.#superseded) return Promise.resolve(this.#superseded as Result);
    this.#setRunning(true);
    this.#latestAtStart = this.#queues.taken;
    return send();
  }

  #startLater<Result>(call: CallContext, send: () => Promise<Result>): Promise<Result> {
    const { ports, sendQueue } = this.#queues.dependencies;
    const { bytes, change } = this.#terms;
    // While this key is unavailable, progress on other keys must not pause the timeout. Otherwise its queued writes would time out one
    // after another, and not together.
    const untilFailing = (at: number): number =>
      Math.min(at, ...this.#places.map(({ queue }) => queue.failingSince ?? at));
    const keyPorts = {
      ...ports,
      heardAt: () => untilFailing(ports.heardAt()),
      settledAt: () => untilFailing(ports.settledAt()),
    };
    const release = sendQueue.reserve(bytes ?? 0);
    if (release instanceof KvError) return Promise.reject(release);
    const late = (): KvError => notBegun(ports.outage());
    const started = new Promise<unknown>((resolve, reject) => {
      const over = (error?: KvError): void => {
        this.#wait = undefined;
        // While the key is unavailable, an unshared write may start only if it has its full `neededMs` left. Unlike a probe, it gets no
        // extra time, and could end as unknown.
        const isInOutage = !this.#shared && this.#places.some(({ queue }) => queue.needsProbe);
        const usualMs = isInOutage ? Infinity : sendQueue.writeMs;
        const hasTime = call.resume(ports.clock.monotonicMs(), bytes === undefined ? 0 : usualMs);
        const failure = this.#superseded ? undefined : (error ?? (hasTime ? undefined : late()));
        // Keep this write's memory reserved until it ends, because the send queue counts only the writes that a shared request really
        // sends.
        if (!failure && change && this.#shared)
          return resolve(this.#shared.add(call, change, keyPorts).finally(release));
        release();
        this.#shared = undefined;
        if (failure) reject(failure);
        // A single request starts synchronously, so that writes of one group enter the send queue in call order.
        else resolve(this.#start<unknown>(bytes === undefined ? () => Promise.resolve() : send));
      };
      this.#wait = new QueueWait(keyPorts, { call, neededMs: 0, late, over });
    });
    // The wait ends in another call's asynchronous context. `then` makes the caller's functions run in the caller's own context.
    return bytes === undefined ? started.then(send) : (started as Promise<Result>);
  }

  /** Starts the calls that a change at these places has unblocked. */
  #advance(changed: readonly Place[]): void {
    const candidates: (Place | undefined)[] = [];
    for (const { queue, next } of changed)
      if (queue.first?.ticket.isWaiting || next) candidates.push(queue.first, next);
    for (const place of candidates) {
      if (!place?.ticket.isWaiting || !place.ticket.#mayStart) continue;
      if (!place.previous && this.#share(place)) continue;
      const { ticket } = this.#backlogAt(place).at(-1) as Place;
      ticket.#wait?.enter();
      for (const { next } of ticket.#places) candidates.push(next);
    }
  }

  /** Sends the writes from the first place on as one request. Returns false if that would save nothing. */
  #share(first: Place): boolean {
    const backlogs = this.#backlogsToShare(first);
    const { queue, group } = first;
    const savesNothing = backlogs
      .flat()
      .every((place) => place === first || (group !== undefined && place.group === group));
    if (backlogs.length === 0 || (savesNothing && !queue.needsProbe)) return false;
    queue.running += 1;
    const changes = backlogs.map((backlog) => {
      const change = new SharedChange();
      for (const { ticket } of backlog) {
        ticket.#shared = change;
        // Only the request's last write sees the value that later writes will find, so only that write may pass its conflict on.
        ticket.#latestAtStart = backlog === backlogs.at(-1) ? this.#queues.taken : 0;
        ticket.#wait?.enter();
      }
      return change;
    });
    const { run, ports } = this.#queues.dependencies;
    const awaited = queue.needsProbe ? (queue.awaited ??= new AbortController()).signal : undefined;
    void sendTogether(changes, { run, ports, awaited }).then((isAnswered) => {
      if (isAnswered) queue.needsProbe = false;
      queue.running -= 1;
      this.#advance([first]);
    });
    return true;
  }

  /** Returns the places of each change in a shared request, in call order. */
  #backlogsToShare(first: Place): Place[][] {
    const backlogs: Place[][] = [];
    const keyspaceId = first.ticket.#terms.change?.to.keyspaceId;
    if (keyspaceId === undefined || !(first.next || first.queue.needsProbe)) return backlogs;
    const maxChanges = first.queue.needsProbe ? 1 : maxOrderedChanges;
    let bytes = 0;
    let place: Place | undefined = first;
    while (place?.ticket.isWaiting && place.ticket.#terms.change?.to.keyspaceId === keyspaceId) {
      const backlog = this.#backlogAt(place);
      const last = backlog.at(-1) as Place;
      bytes += last.ticket.#terms.bytes ?? 0;
      if (backlogs.length > 0 && bytes > maxSharedBytes) break;
      if (backlogs.push(backlog) === maxChanges) break;
      place = last.next;
    }
    return backlogs;
  }

  /** Returns the backlog of blind writes from this place on, or only the first place if the backlog is too short to skip. */
  #backlogAt(first: Place): Place[] {
    const backlog: Place[] = [];
    const keyspaceId = first.ticket.#terms.change?.to.keyspaceId;
    for (let place: Place | undefined = first; place && backlog.length <= maxSkipped;) {
      const { ticket, queue, group }: Place = place;
      const { blindKind, change }: OrderTerms = ticket.#terms;
      if (!ticket.#wait || !blindKind || group !== undefined || change?.to.keyspaceId !== keyspaceId) break;
      backlog.push(place);
      place = queue.succeededKinds?.has(blindKind) ? place.next : undefined;
    }
    return backlog.length > minSkipped ? backlog : [first];
  }

  /** Passes the conflict on to waiting calls, except those made after the request was sent: the key may have changed since. */
  #shareConflict(conflict: KvError): void {
    for (let place = this.#places[0]?.next; place; place = place.next) {
      const { ticket } = place;
      if (ticket.#terms.condition !== this.#terms.condition || ticket.#number > this.#latestAtStart) return;
      ticket.#wait?.fail(conflict);
    }
  }

  /**
   * In last-write-wins keyspaces, this write may have overtaken earlier writes. Keeps those writes from overwriting its value.
   * @param result undefined if its outcome is unknown
   */
  #endBlindWrite(result: WriteResult | undefined): void {
    const { queue, previous } = this.#places[0] as Place;
    const { blindKind, quorum } = this.#terms;
    if (!blindKind || queue.first === queue.last) return;
    if (result) (queue.succeededKinds ??= new Set()).add(blindKind);
    if (!this.#version) return;
    const superseded: Ticket[] = [];
    let later = this.#version;
    for (let place = previous; place && !place.ticket.#superseded; place = place.previous) {
      const { ticket } = place;
      later = ticket.#ceiling = lower(versionBelow(later, 1), ticket.#ceiling);
      if (result && ticket.#terms.quorum === quorum) {
        ticket.#superseded = supersededBy(result, later);
        superseded.push(ticket);
      }
      // A write in flight may still succeed with its own version.
      if (ticket.#isRunning) later = lower(later, ticket.#version);
    }
    for (const ticket of superseded.reverse()) ticket.#wait?.enter();
  }
}

/** True if the owners left the write undecided. A TIMEOUT error has a receipt if a node gave up waiting for the owners. */
function wasUndecided({ code, receipt }: KvError): boolean {
  return code === 'WRITE_UNKNOWN' || (code === 'TIMEOUT' && receipt !== undefined);
}

function lower(version: Version, other: Version | undefined): Version {
  return other !== undefined && compareVersions(other, version) < 0 ? other : version;
}

/**
 * Returns the error for a call that timed out behind earlier calls. Silent nodes do not imply an outage here, because an earlier call may
 * be waiting for its function or schema.
 */
function notBegun(outage: KvError | undefined): KvError {
  if (outage?.code === 'UNREACHABLE') return outage;
  return new KvError('TIMEOUT', 'earlier calls for the key took too long, so the request was not sent');
}
