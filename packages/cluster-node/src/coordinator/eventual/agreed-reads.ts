/**
 * The fast path for the gets of a page in a last-write-wins keyspace. Keys with the same owners share one quorum: this node reads their
 * values from its memory, and asks each other owner for all their versions in one message. If these owners hold the same record of a key,
 * a {@link PlainRead} would return it without a repair. Every other key is left to a `PlainRead`, and so are all if an owner is late.
 */
import { compareKeys } from '@kv/anti-entropy';
import type { ReadOperation, Receipt, Version } from '@kv/quorum';
import type { HeldKey } from '@kv/wire';
import { countStoredRead } from '../../base/count-requests.ts';
import type { HeldRecord, StoredRecord } from '../../base/record.ts';
import { lateBatchMs, takesBatchedReads } from '../../cluster/calls/usable-owners.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { StoredReadResult } from '../request/read-driver.ts';
import { quickestFirst, type RequestPlan } from '../request/request-plan.ts';
import type { ReadContext, ReadDone } from '../request/shared-gets.ts';
import { OwnRead } from './own-read.ts';
import { PlainRead } from './plain-read.ts';
import { type Group, QuorumGroups } from './quorum-groups.ts';
import { receiptWith } from './shared-receipt.ts';

interface Get {
  readonly context: ReadContext;
  readonly done: ReadDone<StoredReadResult>;
}

/** A get whose record this node has read. */
interface HeldGet extends Get {
  readonly held: { readonly version: Version; readonly value: StoredRecord };
}

/** The fast path may use this share of the shortest timeout. The rest is for the reads that follow a late owner. */
const timeoutShare = 1 / 4;

export class AgreedReads {
  readonly #dependencies: CoordinatorDependencies;
  readonly #groups = new QuorumGroups<Get>((gets) => this.#begin(gets));

  constructor(dependencies: CoordinatorDependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns false if the caller must read the key itself. */
  add(context: ReadContext, done: ReadDone<StoredReadResult>): boolean {
    const { plan, origin } = context;
    if (plan.isPaged !== true || plan.needed < 2 || origin?.traceparent !== undefined) return false;
    if (!plan.replicas.includes(this.#dependencies.self)) return false;
    this.#groups.add({ context, done }, plan.recordKey.key.length);
    return true;
  }

  #begin(gets: Group<Get>): void {
    const quorum = gets.length > 1 ? this.#quorumOf(gets[0].context.plan) : undefined;
    if (quorum === undefined) return gets.forEach((get) => this.#readAlone(get));
    const found: HeldGet[] = [];
    for (const get of gets) {
      const own = OwnRead.ask(this.#dependencies, get.context);
      const { version, value } = own.heldAt(get.context.nowMs) ?? {};
      if (version === undefined || value === undefined) this.#readAlone(get, own);
      else found.push({ context: get.context, done: get.done, held: { version, value } });
    }
    if (found.length > 0) this.#compare(found, quorum.machine, quorum.others);
  }

  /** Starts the state machine of one key, which chooses the owners for all. Returns undefined unless they suit the fast path. */
  #quorumOf(given: RequestPlan): { machine: ReadOperation<StoredRecord>; others: string[] } | undefined {
    const { clock, options, responsiveness, self, strategies } = this.#dependencies;
    const plan = { ...given };
    quickestFirst(plan, this.#dependencies);
    const machine = strategies.readOperation<StoredRecord>(plan, clock.monotonicMs());
    const [first, ...others] = machine.start().map((effect) => (effect.type === 'fetch' ? effect.from : undefined));
    const isPrompt = (owner: string | undefined): owner is string =>
      owner !== undefined &&
      takesBatchedReads(this.#dependencies, owner) &&
      !responsiveness.isUnreliable(owner, options.hintAfterMs);
    return first === self && others.length > 0 && others.every(isPrompt) ? { machine, others } : undefined;
  }

  #compare(gets: readonly HeldGet[], machine: ReadOperation<StoredRecord>, others: readonly string[]): void {
    const { clock, latencies, peers, responsiveness, timers } = this.#dependencies;
    const { keyspaceId, plan, origin } = (gets[0] as HeldGet).context;
    const askedAt = clock.monotonicMs();
    const deadline = Math.min(...gets.map(({ context }) => context.deadline));
    const replies: (readonly (HeldKey | undefined)[])[] = [];
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      if (replies.length < others.length) gets.forEach((get) => this.#readAlone(get));
      else this.#answer(gets, machine, others, replies, askedAt);
    };
    const lateMs = Math.max(...others.map((owner) => lateBatchMs(responsiveness, owner)));
    const timer = timers.set(Math.max(0, Math.min(lateMs, timeoutShare * (deadline - askedAt))), end);
    const keys = gets.map(({ context }) => context.plan.recordKey.key);
    for (const to of others) {
      const speed = latencies.of(to).version;
      speed.asked(askedAt);
      peers.ask({
        ...{ to, keyspaceId, epoch: plan.epoch, deadline, origin },
        message: { type: 'replica-read-many', keys, want: 'version' } as const,
        answered({ records }) {
          speed.answered(askedAt, clock.monotonicMs());
          if (replies.push(records) === others.length) end();
        },
        failed() {
          speed.failed(askedAt);
          end();
        },
      });
    }
  }

  #answer(
    gets: readonly HeldGet[],
    machine: ReadOperation<StoredRecord>,
    others: readonly string[],
    replies: readonly (readonly (HeldKey | undefined)[])[],
    askedAt: number,
  ): void {
    const { clock, hedges, self } = this.#dependencies;
    const now = clock.monotonicMs();
    let model: Receipt | undefined;
    const receiptOf = (held: HeldRecord): Receipt | undefined => {
      machine.receive(self, held, askedAt);
      const last = others.flatMap((owner) => machine.receive(owner, { version: held.version }, now)).at(-1);
      return last?.type === 'answer' && last.result.outcome === 'found' ? last.result.receipt : undefined;
    };
    for (const [index, get] of gets.entries()) {
      const { context, held } = get;
      const isAgreed = replies.every((records) => hasMeta(records[index], held.value.meta));
      const shared = isAgreed ? (model ??= receiptOf(held)) : undefined;
      if (shared === undefined) {
        this.#readAlone(get);
        continue;
      }
      const { version, value } = held;
      const result = { outcome: 'found', version, value, receipt: receiptWith(shared, version) } as const;
      hedges.earn();
      countStoredRead(this.#dependencies, context, result, now - context.startedAt, context.origin);
      get.done(result, context.nowMs);
    }
  }

  #readAlone({ context, done }: Get, own?: OwnRead): void {
    new PlainRead(this.#dependencies, context, (read) => done(read, context.nowMs)).startWith(own);
  }
}

function hasMeta(record: HeldKey | undefined, meta: Uint8Array): boolean {
  return record !== undefined && compareKeys(record.meta, meta) === 0;
}
