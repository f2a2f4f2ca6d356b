/** Reads a key of a keyspace where the last write wins. */
import { newerOf, type ReadEffect, type ReadOperation, type ReadResult, sameVersion, type Version } from '@kv/quorum';
import { countStoredRead } from '../../base/count-requests.ts';
import { heldIn, type HeldRecord, isLiveWithoutBytes, type StoredRecord } from '../../base/record.ts';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import { ReadDriver } from '../request/read-driver.ts';
import type { Answer, ReplicaCall } from '../request/request-driver.ts';
import type { OwnRead } from './own-read.ts';

export type StoredReadResult = ReadResult<StoredRecord>;

type Effect = ReadEffect<StoredRecord>;

/** What the other owners hold, once they were asked for the bytes of a value. */
interface OthersHold {
  /** The newest version of which one of them has the bytes. */
  newest: Version | undefined;
  /** Whether all of them answered. */
  isWhole: boolean;
}

export class PlainRead extends ReadDriver<Effect, StoredReadResult> {
  protected machine!: ReadOperation<StoredRecord>;
  /** Set once an owner answered with a value without its bytes. */
  #others: Promise<OthersHold> | undefined;
  /** Set while this read starts, if this member was asked before and has not answered yet. */
  #own: OwnRead | undefined;

  /** Starts, and takes over a read of this member's own copy that is under way: so the disk is not asked twice. */
  startWith(own: OwnRead | undefined): void {
    if (own?.isPending === true) this.#own = own;
    this.start();
    this.#own = undefined;
  }

  protected override deliver(call: ReplicaCall): void {
    const own = this.#own;
    if (own?.to === call.to && call.message.type === 'replica-read') own.listener = call;
    else super.deliver(call);
  }

  protected begin(now: number): readonly Effect[] {
    this.#others = undefined;
    this.lateAt = now + this.dependencies.options.hintAfterMs;
    this.machine = this.dependencies.strategies.readOperation(this.plan, now);
    return this.machine.start();
  }

  protected execute(effect: Effect): void {
    const { partition, key } = this.plan.place;
    switch (effect.type) {
      case 'fetch':
        return this.ask(effect.from, { type: 'replica-read', partition, key, want: effect.want });
      case 'fetch-hint':
        return this.ask(effect.from, { type: 'hint-read', partition, key });
      case 'repair':
        this.dependencies.counters.repairsSent += 1;
        return this.ask(effect.to, { type: 'replica-write', partition, key, ...effect.value });
      case 'answer':
        countStoredRead(this.dependencies, effect.result, this.requestContext.nowMs, this.tookMs);
        this.done(effect.result);
    }
  }

  protected heard({ to, message }: ReplicaCall, answer: Answer, now: number): readonly Effect[] {
    if (answer.type === 'replica-write-reply') {
      this.dependencies.counters.repairsAcknowledged += 1;
      return this.machine.repaired(to, answer.version);
    }
    if (answer.type !== 'replica-read-reply') return [];
    const held = heldIn(answer);
    if (message.type === 'hint-read') return this.machine.receiveHint(to, held, now);
    if (!isLiveWithoutBytes(held, this.requestContext.nowMs)) return this.machine.receive(to, held, now);
    void this.#findBytes(to, held);
    return this.machine.receive(to, { version: held.version }, now);
  }

  /**
   * The clock of the owner `from` is ahead, so it gave back the room of a value that still lives for this read. The value must not be
   * called gone while another owner may have its bytes, so the others are asked for them:
   * - One has them: the read goes on with what that one answered.
   * - All answered and none has them: the value has expired for this read too.
   * - Some did not answer: nobody knows, and `from` counts as an owner that refused.
   */
  async #findBytes(from: string, held: HeldRecord): Promise<void> {
    const { machine } = this;
    const { newest, isWhole } = await (this.#others ??= this.#askOthers(from));
    if (machine !== this.machine || sameVersion(newerOf(newest, held.version), newest)) return;
    const now = this.now();
    this.run(isWhole ? machine.receive(from, held, now) : machine.fail(from, 'refused', 'VALUE_EXPIRED', now));
  }

  async #askOthers(first: string): Promise<OthersHold> {
    const { machine, plan } = this;
    const { deadline, nowMs } = this.requestContext;
    const { partition, keyspaceId, key } = plan.place;
    const message = { type: 'replica-read', partition, key, want: 'value' } as const;
    const others: OthersHold = { newest: undefined, isWhole: true };
    const ask = async (to: string): Promise<void> => {
      const answer = await this.dependencies.peers.call({ to, keyspaceId, epoch: plan.epoch, message, deadline });
      if (answer.type === 'error') others.isWhole = false;
      if (answer.type === 'error' || machine !== this.machine) return;
      const held = heldIn(answer);
      if (isLiveWithoutBytes(held, nowMs)) return void this.#findBytes(to, held);
      if (held.value === undefined) return;
      others.newest = newerOf(others.newest, held.version);
      this.run(machine.receive(to, held, this.now()));
    };
    await Promise.all(plan.replicas.filter((owner) => owner !== first).map(ask));
    return others;
  }

  protected lost({ to, message }: ReplicaCall, failure: PeerFailure, reason: string, now: number): readonly Effect[] {
    if (message.type === 'replica-write') return this.machine.repairFailed(to);
    if (message.type === 'hint-read') return this.machine.hintFailed(to, failure, reason, now);
    return this.machine.fail(to, failure, reason, now);
  }
}
