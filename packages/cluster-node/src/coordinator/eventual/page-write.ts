/**
 * The fast path for the writes of a page in a last-write-wins keyspace. Keys with the same owners share one message to each owner, and one
 * state machine, as long as each owner applies them in time.
 *
 * After any other event, a key continues as a {@link PlainWrite}. That write takes its first replies from the page, and does not repeat
 * its messages. So its outcome, its hints and its new plans are those of a single write.
 */
import type { WriteEffect, WriteOperation } from '@kv/quorum';
import type { Refusal, ReplicaWriteReply, Sleeper } from '@kv/wire';
import type { RecordOutcome } from '@kv/wire/internal';
import { refusal } from '../../base/refusals.ts';
import type { PutResult } from '../../base/requests.ts';
import { endRequest, type PeerFailure } from '../../cluster/calls/peer-requests.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { Answer, ReplicaCall, RequestContext } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import { PlainWrite, type WrittenRecord } from './plain-write.ts';
import type { Group } from './quorum-groups.ts';
import { receiptWith } from './shared-receipt.ts';

export interface KeyWrite {
  readonly context: RequestContext<RequestPlan>;
  readonly write: WrittenRecord;
  readonly done: (result: PutResult) => void;
}

/** How the message to one owner has ended. */
type Ending = { readonly at: number } & (
  | { readonly outcomes: readonly RecordOutcome[] }
  | { readonly failure: PeerFailure; readonly reason: string }
);

/**
 * True if a write with this plan may share a message. Hints and relays concern single keys, and the receiver of a range may hold a
 * write, which would delay the other keys.
 */
export function mayShareWrite({ plan, origin }: RequestContext<RequestPlan>): boolean {
  const { isPaged, down, others, receiver, remoteGroups, replicas, needed } = plan;
  if (isPaged !== true || origin?.traceparent !== undefined || receiver !== undefined) return false;
  const isRelayed = remoteGroups?.some((owners) => owners.length > 1) === true;
  return !isRelayed && !down?.length && !others?.length && needed <= replicas.length;
}

export function writeTogether(dependencies: CoordinatorDependencies, keys: Group<KeyWrite>): void {
  const { peers, self } = dependencies;
  const readsPages = (owner: string): boolean => owner === self || peers.readsPages(owner);
  if (keys.length > 1 && keys[0].context.plan.replicas.every(readsPages)) new PageWrite(dependencies, keys).start();
  else for (const { context, write, done } of keys) new PlainWrite(dependencies, context, write, done).start();
}

class PageWrite implements Sleeper {
  operationId = 0;
  readonly wakesAt: number;
  readonly #dependencies: CoordinatorDependencies;
  readonly #keys: Group<KeyWrite>;
  readonly #begunAt: number;
  /** Stands for each key that has not continued alone. */
  readonly #machine: WriteOperation;
  readonly #endings = new Map<string, Ending>();
  /** The keys that have continued alone, by their index. */
  readonly #alone = new Map<number, ContinuedWrite>();

  constructor(dependencies: CoordinatorDependencies, keys: Group<KeyWrite>) {
    const { clock, options, strategies } = dependencies;
    const [{ context, write }] = keys;
    this.#dependencies = dependencies;
    this.#keys = keys;
    this.#begunAt = clock.monotonicMs();
    this.#machine = strategies.writeOperation(context.plan, write.version, this.#begunAt);
    this.wakesAt = Math.min(this.#begunAt + options.hintAfterMs, ...keys.map((key) => key.context.deadline));
  }

  start(): void {
    const { alarm, clock, peers } = this.#dependencies;
    const { keyspaceId, plan, origin } = this.#keys[0].context;
    const deadline = Math.max(...this.#keys.map(({ context }) => context.deadline));
    const records = this.#keys.map(({ context, write: { record } }) => {
      return { key: context.plan.recordKey.key, meta: record.meta, value: record.value };
    });
    const message = { type: 'replica-write-many', records } as const;
    alarm.add(this);
    for (const effect of this.#machine.start()) {
      if (effect.type !== 'send') throw new TypeError('a page must start with the messages to its owners');
      const { to } = effect;
      const failed = (failure: PeerFailure, reason: string): void =>
        this.#ended(to, { at: clock.monotonicMs(), failure, reason });
      peers.ask({
        ...{ to, message, keyspaceId, epoch: plan.epoch, deadline, origin, quorum: plan, failed },
        answered: ({ outcomes }) =>
          outcomes.length === records.length
            ? this.#ended(to, { at: clock.monotonicMs(), outcomes })
            : failed('unreachable', 'MALFORMED'),
      });
    }
  }

  /** An owner is late, or a key's deadline has passed. */
  wake(): void {
    this.#cancelAlarm();
    for (const index of this.#keys.keys()) if (!this.#alone.has(index)) this.#continueAlone(index);
  }

  #ended(owner: string, ending: Ending): void {
    const [{ context, write }] = this.#keys;
    this.#endings.set(owner, ending);
    if (this.#endings.size === context.plan.replicas.length) this.#cancelAlarm();
    for (const index of this.#keys.keys()) {
      const alone = this.#alone.get(index);
      if (alone !== undefined) alone.pass(owner, ending, index);
      else if (!('outcomes' in ending) || ending.outcomes[index]?.outcome !== 'applied') this.#continueAlone(index);
    }
    for (const effect of this.#machine.acknowledge(owner, write.version, ending.at)) this.#answer(effect);
  }

  #cancelAlarm(): void {
    if (this.operationId !== 0) this.#dependencies.alarm.delete(this);
    this.operationId = 0;
  }

  #answer(effect: WriteEffect): void {
    if (effect.type !== 'answer') return;
    const { outcome, certain, receipt } = effect.result;
    for (const [index, { write, done }] of this.#keys.entries()) {
      const { version } = write;
      if (!this.#alone.has(index)) done({ outcome, version, certain, receipt: receiptWith(receipt, version) });
    }
  }

  #continueAlone(index: number): void {
    const key = this.#keys[index] as KeyWrite;
    const done = this.#machine.answered ? (): void => undefined : key.done;
    const alone = new ContinuedWrite(this.#dependencies, { ...key, done }, this.#begunAt);
    this.#alone.set(index, alone);
    alone.start();
    for (const [owner, ending] of this.#endings) alone.pass(owner, ending, index);
  }
}

/** A write whose first messages have left in a page. */
class ContinuedWrite extends PlainWrite {
  readonly #pageBegunAt: number;
  readonly #callsInPage = new Map<string, ReplicaCall>();
  /** The receipt needs the time of each reply, which may have arrived before this write began. */
  readonly #repliedAt = new Map<ReplicaCall, number>();

  constructor(dependencies: CoordinatorDependencies, { context, write, done }: KeyWrite, pageBegunAt: number) {
    super(dependencies, context, write, done);
    this.#pageBegunAt = pageBegunAt;
  }

  /** @param index the place of this write in the page */
  pass(owner: string, ending: Ending, index: number): void {
    const call = this.#callsInPage.get(owner) as ReplicaCall;
    this.#repliedAt.set(call, ending.at);
    if ('failure' in ending) call.failed(ending.failure, ending.reason);
    else endRequest(call, this.#replyOf(ending.outcomes[index] as RecordOutcome));
  }

  #replyOf(told: RecordOutcome): ReplicaWriteReply | Refusal {
    if (told.outcome === 'error') return refusal(told.code);
    return { type: 'replica-write-reply', version: this.version, ...told };
  }

  protected override begin(now: number): readonly WriteEffect[] {
    return super.begin(this.attempt === 0 ? this.#pageBegunAt : now);
  }

  protected override onReply(call: ReplicaCall, answer: Answer, now: number): readonly WriteEffect[] {
    return super.onReply(call, answer, this.#repliedAt.get(call) ?? now);
  }

  protected override send(call: ReplicaCall): void {
    if (this.attempt === 0 && call.message === this.message) this.#callsInPage.set(call.to, call);
    else super.send(call);
  }
}
