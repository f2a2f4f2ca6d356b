/** Answers what this member is asked, by others and by itself, from what it stores. */
import { andThen, type MaybePromise } from '@kv/lsm-storage/core';
import type { Version } from '@kv/quorum';
import type { Message, Refusal, ReplicaScan, TreeCompare, TreeList } from '@kv/wire';
import { overheadBytes } from '../admission/admission.ts';
import { ByteBudget } from '../admission/byte-budget.ts';
import { hintReply, type KeepFailure } from '../hints/hint-store.ts';
import { notTakenYet } from '../moving/standing.ts';
import type { Parts } from '../parts.ts';
import { failureIn } from '../peer-answers.ts';
import { type Asked, busy } from '../peer-requests.ts';
import { answerTree } from '../repair/exchange-driver.ts';
import type { Range } from '../repair/range-records.ts';
import type { AcceptorFailure, AskedPlace } from '../replica/acceptor-store.ts';
import type { RecordPlace } from '../replica/replica.ts';
import { scanReplica } from '../scan/replica-scanner.ts';
import { isDroppedRead } from '../storage-failures.ts';
import { ownersOnly } from '../topology/keyspace-settings.ts';
import { serveTopology } from '../topology/topology-service.ts';
import { refusal, refusalOf } from './checks.ts';

export type Reply = (answer: Message) => void;

/** Shorter than anybody waits for an owner before it keeps hints for it. */
const holdMs = 250;

export class MemberServer {
  readonly #parts: Parts;
  /** Of requests that wait, by who asks. */
  readonly #held: ByteBudget;

  constructor(parts: Parts) {
    const { requestBytes: total } = parts.options;
    this.#parts = parts;
    this.#held = new ByteBudget({ total, perClient: total });
  }

  /** `reply` is called at most once, often within the call. */
  serve(asked: Asked, reply: Reply): void {
    const { message, traceparent } = asked;
    const span = traceparent === undefined ? undefined : this.#parts.tracer?.begin(message.type, traceparent);
    if (span === undefined) return this.#judge(asked, reply);
    this.#judge({ ...asked, traceparent: span.traceparent }, (answer) => {
      span.end(failureIn(answer));
      reply(answer);
    });
  }

  #judge(asked: Asked, reply: Reply): void {
    const refused = refusalOf(this.#parts, asked);
    if (refused === undefined) this.#serve(asked, reply);
    else if (refused === notTakenYet) this.#hold(asked, reply);
    else reply(refused);
  }

  /**
   * Until this member has taken the range over, but not so long that whoever asks takes it for slow. Where nobody can stand in for it, a
   * majority may need it: then as long as the request has time, if this member can go on. It is refused at once where too much waits.
   */
  #hold(asked: Asked, reply: Reply): void {
    const { clock, self, timers, takings } = this.#parts;
    const share = this.#held.client(asked.from ?? self).take(overheadBytes + bytesIn(asked.message));
    if (share === undefined) return reply(notTakenYet);
    const timer = timers.set(holdMs, () => {
      giveUp();
      share.giveBack();
      // The range may have other owners by now.
      const mayWait = this.#needsOwner(asked) && this.#canTake(placeOf(asked));
      if (mayWait && clock.monotonicMs() < asked.deadline) this.#judge(asked, reply);
      else reply(notTakenYet);
    });
    const giveUp = takings.whenTaken(placeOf(asked), () => {
      timer.cancel();
      share.giveBack();
      this.#judge(asked, reply);
    });
  }

  /** Whether it is part of a user's request for which only owners count. Repair comes back by itself. */
  #needsOwner({ keyspaceId, message, mends }: Asked): boolean {
    const keyspace = this.#parts.topology().keyspaceById(keyspaceId);
    const isForRepair = mends || message.type === 'repair-write';
    const isForUser = !isForRepair && ('key' in message || message.type === 'replica-scan');
    return isForUser && keyspace !== undefined && (!keyspace.sloppy || ownersOnly(keyspace));
  }

  /** False: who has to hand over is down. That may last, and requests that wait take memory here and at who asks. */
  #canTake(range: Range): boolean {
    const { stateOf, topology } = this.#parts;
    const { owners = [], step } = topology().moveOf(range) ?? {};
    const givers = step?.from === undefined ? owners : [step.from];
    return !givers.some((giver) => stateOf(giver) === 'down');
  }

  #serve(asked: Asked, reply: Reply): void {
    const { from, message } = asked;
    const { coordinator, replica, acceptors, hints, purges, deletions, counters, moving } = this.#parts;
    const failed = (code: KeepFailure | AcceptorFailure): void => reply(refusal(code));
    const place = placeOf(asked);
    switch (message.type) {
      case 'replica-write':
        return replica.write(place, message, reply, failed);
      case 'repair-write':
        return replica.write(place, message, reply, failed, message.watermark);
      case 'replica-read':
        return this.#read(() => replica.read(place, message.want), reply, asked);
      case 'prepare':
      case 'accept':
        return acceptors.serve(place, message, reply, failed);
      case 'register-query':
        return this.#read(() => acceptors.query(place, message.want, place), reply, asked);
      case 'change':
        return coordinator.serveChange(asked, message, reply);
      case 'sibling-write':
        return coordinator.serveSibling(asked, message, reply);
      case 'hint-write': {
        const kept = (version: Version): void => reply({ type: 'replica-write-reply', outcome: 'applied', version });
        return hints.keep({ ...place, intendedOwner: message.intendedOwner }, message, { kept, failed });
      }
      case 'hint-read':
        return this.#read(() => andThen(hints.reader.newest(place, place), hintReply), reply);
      case 'range-dirty':
        return this.#parts.dirtyRanges.heard(place, message.intendedOwner);
      case 'replica-scan':
        return this.#scan(place, message, reply);
      case 'tree-compare':
      case 'tree-list':
        return this.#compare(asked, place, message, reply);
      case 'purge-hints':
      case 'purge-seal':
      case 'purge-raise':
        return purges.take(place, message, reply);
      case 'purge-wanted':
        return deletions.note(place);
      case 'copy-range':
      case 'hand-over':
      case 'moves-told':
        return moving.serve(from, place, message, reply);
      case 'load-told':
        return this.#parts.scaling.serve(from, message, reply);
      case 'topology-request':
      case 'topology-prepare':
      case 'topology-accept':
      case 'topology-adopt':
        return serveTopology(this.#parts, message, reply);
      default:
        counters.framesRefused += 1;
    }
  }

  /**
   * @param asked a request that is answered as of the end of its read. It is checked again then: the range may have been handed over and
   * erased meanwhile, and the key would seem to be absent.
   */
  #read(read: () => MaybePromise<Message>, reply: Reply, asked?: Asked): void {
    let answer: MaybePromise<Message>;
    try {
      answer = read();
    } catch (error) {
      answer = this.#unread(error);
    }
    if (!(answer instanceof Promise)) return reply(answer);
    const ended = (found: Message): void => reply((asked && refusalOf(this.#parts, asked)) ?? found);
    answer.then(ended, (error: unknown) => {
      if (this.#parts.ready()) reply(this.#unread(error));
    });
  }

  /**
   * After a restart this member counts its ranges in its own time, and refuses to compare them until then. A member that takes a range over
   * waits for the comparison, and may be unable to serve the range meanwhile. So this range is counted at once, and then compared.
   */
  #compare({ from, deadline }: Asked, range: Range, message: TreeCompare | TreeList, reply: Reply): void {
    const { clock, standing, trees } = this.#parts;
    const answer = (): void => this.#read(() => answerTree(this.#parts, range, message), reply);
    const count = async (): Promise<void> => {
      while (clock.monotonicMs() < deadline && (await trees.scanIn(range)));
    };
    if (trees.of(range)?.complete === false && standing.givesTo(from, range)) void count().then(answer);
    else answer();
  }

  #scan(range: AskedPlace, message: ReplicaScan, reply: Reply): void {
    const keyspace = this.#parts.topology().keyspaceById(range.keyspaceId);
    if (keyspace !== undefined) this.#read(() => scanReplica(this.#parts, range, message, keyspace), reply);
  }

  #unread(error: unknown): Refusal {
    if (isDroppedRead(error)) return refusal(busy, "this member's disk is too busy to answer in time");
    this.#parts.failures.ofRead(error);
    return refusal('STORAGE_DAMAGED', 'this member could not read what it stores of this');
  }
}

/** Only of messages that have one: the fields that a message lacks are not looked at. */
function placeOf({ keyspaceId, epoch, message, deadline, mends }: Asked): AskedPlace {
  const { partition, key } = message as Message & Pick<RecordPlace, 'partition' | 'key'>;
  const background = mends || message.type === 'repair-write' || ('background' in message && message.background);
  return { partition, keyspaceId, key, epoch, deadlineMs: deadline, background, latest: true };
}

/** Of all that a message carries: keys and values above all. */
function bytesIn(part: unknown): number {
  if (part instanceof Uint8Array) return part.length;
  if (typeof part !== 'object' || part === null) return 0;
  const fields: readonly unknown[] = Object.values(part);
  return fields.reduce<number>((sum, field) => sum + bytesIn(field), 0);
}
