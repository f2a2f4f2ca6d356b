/**
 * Reads many keys of a strong keyspace with one message to each owner. If a majority of a key's owners have accepted the
 * same ballot, a get would return that value, unless it has a pending intent or has expired. Every other key is left to a get.
 */
import { compareBallots, noOperations } from '@kv/quorum';
import { primary, RequestLedger } from '@kv/quorum/internal';
import { versionOfMeta } from '@kv/wire';
import type { QueriedRegister } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { isExpired } from '../../base/record.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import { lateBatchMs, takesBatchedReads } from '../../cluster/calls/usable-owners.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { nearestFirst } from '../request/request-plan.ts';
import type { RegisterReading, StrongRequest } from '../strong/dependencies.ts';
import { patienceMs } from '../strong/strong-read.ts';
import type { KeyspaceRegisters } from './keyspace-registers.ts';

export interface BatchParts extends Uses<'clock' | 'latencies' | 'options' | 'self' | 'timers'> {
  readonly responsiveness: Responsiveness;
  readonly clocks: MemberClocks;
  readonly handshake: Handshake;
  readonly membership: Membership;
  readonly peers: PeerRequests;
}

interface KeyRead {
  readonly request: StrongRequest;
  /** The nearest majority, or none if one of them cannot be asked. A hedge adds spare owners. */
  readonly asked: string[];
  /** The other owners, the nearest first. */
  readonly spares: readonly string[];
  /** The owners that were asked for the record as well as the ballot. */
  readonly senders: string[];
  /** The answer of each owner. It is `undefined` if the owner failed or could not serve the key. */
  readonly answers: Map<string, QueriedRegister | undefined>;
}

/** Serves one batch of gets, or the passes of one atomic read. */
export class BatchedGets {
  readonly #parts: BatchParts;
  readonly #registers: KeyspaceRegisters;
  /** The owners that had not answered when a pass ended. Later passes ask them last. */
  readonly #late = new Set<string>();
  /** True once a pass has timed out without a majority, despite its hedge. Later passes then use single gets. */
  #hasWaitedInVain = false;

  constructor(parts: BatchParts, registers: KeyspaceRegisters) {
    this.#parts = parts;
    this.#registers = registers;
  }

  /**
   * Returns the committed state of each key, without its memory of operations, or undefined if it needs a get.
   * @param keys at most `maxQueriedKeys`
   */
  async read(keys: readonly Uint8Array[]): Promise<(RegisterReading | undefined)[]> {
    if (keys.length === 1 || this.#hasWaitedInVain) return [];
    const nowMs = this.#parts.clocks.certainMs();
    const reads = keys.map((key) => this.#plan(key));
    const batched = reads.filter(({ asked }) => asked.length > 0);
    if (batched.length > 0) await this.#collect(batched);
    return reads.map((read) => this.#agreed(read, nowMs));
  }

  #plan(key: Uint8Array): KeyRead {
    const request = this.#registers.requestFor(key, () => undefined);
    const { plan } = request;
    nearestFirst(plan, this.#parts);
    const isLast = (owner: string): number => Number(this.#late.has(owner)) + 2 * Number(owner === plan.receiver);
    const owners = this.#late.size === 0 ? plan.replicas : plan.replicas.toSorted((a, b) => isLast(a) - isLast(b));
    const nearest = owners.slice(0, plan.needed);
    const asked = nearest.every((owner) => takesBatchedReads(this.#parts, owner)) ? nearest : [];
    return { request, asked, spares: owners.slice(plan.needed), senders: asked.slice(0, 1), answers: new Map() };
  }

  /** Resolves when each key has enough answers, or the wait has timed out. */
  async #collect(reads: readonly KeyRead[]): Promise<void> {
    const { clock, latencies, options, responsiveness, timers } = this.#parts;
    const askedAt = clock.monotonicMs();
    const waitMs = Math.max(0, patienceMs(this.#parts, (reads[0] as KeyRead).request.deadline - askedAt));
    const first = new Set(reads.flatMap(({ asked }) => asked));
    const awaited = new Set(first);
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const ask = (to: string, some: readonly KeyRead[]): void =>
      this.#ask(to, some, () => {
        awaited.delete(to);
        if (reads.every(isAnswered)) end();
      });
    const patience = timers.set(waitMs, () => {
      this.#hasWaitedInVain = true;
      end();
    });
    const lateMs = Math.max(...Array.from(first, (owner) => lateBatchMs(responsiveness, owner)));
    const hedge = timers.set(lateMs, () => {
      if (options.hedgeShare > 0) for (const [to, some] of this.#addSpares(reads)) ask(to, some);
    });
    for (const to of first) {
      ask(
        to,
        reads.filter(({ asked }) => asked.includes(to)),
      );
    }
    await ended;
    patience.cancel();
    hedge.cancel();
    for (const owner of awaited) {
      this.#late.add(owner);
      // Records the owner as slow, so that gets and other batches prefer other owners.
      const speed = latencies.of(owner).version;
      speed.asked(askedAt);
      speed.answered(askedAt, clock.monotonicMs());
    }
  }

  /** Adds one spare owner to a read for each missing answer. Returns the reads for each spare owner. */
  #addSpares(reads: readonly KeyRead[]): Map<string, KeyRead[]> {
    const bySpare = new Map<string, KeyRead[]>();
    for (const read of reads) {
      const { request, asked, spares, senders, answers } = read;
      const usable = spares.filter((spare) => spare !== request.plan.receiver && takesBatchedReads(this.#parts, spare));
      const added = usable.slice(0, asked.length - answers.size);
      if (!senders.some((sender) => answers.has(sender))) senders.push(...added.slice(0, 1));
      asked.push(...added);
      for (const spare of added) bySpare.getOrInsert(spare, []).push(read);
    }
    return bySpare;
  }

  #ask(to: string, reads: readonly KeyRead[], done: () => void): void {
    const withRecord = reads.filter(({ senders }) => senders.includes(to));
    const asked = [...withRecord, ...reads.filter(({ senders }) => !senders.includes(to))];
    const { keyspaceId, plan, deadline, origin } = (asked[0] as KeyRead).request;
    const keys = asked.map(({ request }) => request.plan.recordKey.key);
    const take = (registers: readonly (QueriedRegister | undefined)[]): void => {
      for (const [at, { answers }] of asked.entries()) answers.set(to, registers[at]);
      done();
    };
    this.#parts.peers.ask({
      ...{ to, keyspaceId, epoch: plan.epoch, deadline, origin },
      message: { type: 'register-query-many', keys, withRecord: withRecord.length } as const,
      answered: ({ registers }) => take(registers),
      failed: () => take([]),
    });
  }

  #agreed({ request, asked, senders, answers }: KeyRead, nowMs: number): RegisterReading | undefined {
    const sent = senders.map((sender) => answers.get(sender)).find((answer) => answer !== undefined);
    if (sent === undefined) return undefined;
    const owners = asked.filter((owner) => hasSameBallot(sent, answers.get(owner))).slice(0, request.plan.needed);
    if (owners.length < request.plan.needed) return undefined;
    const { ballot, record } = sent;
    if (record === undefined ? ballot !== undefined : isExpired(record, nowMs)) return undefined;
    const ledger = new RequestLedger(request.plan, request.startedAt);
    const now = this.#parts.clock.monotonicMs();
    const answer = record ? ({ answer: 'held', version: versionOfMeta(record.meta) } as const) : absent;
    for (const owner of owners) {
      ledger.asked(primary(owner));
      ledger.answered(primary(owner), answer, now);
    }
    const value = record && { meta: record.meta, value: record.value, memory: noOperations };
    return { failure: undefined, receipt: ledger.receipt({ mode: 'strict', got: owners.length }), value };
  }
}

function isAnswered({ request, senders, answers }: KeyRead): boolean {
  return answers.size >= request.plan.needed && senders.some((sender) => answers.has(sender));
}

const absent = { answer: 'absent' } as const;

function hasSameBallot({ ballot: a }: QueriedRegister, other: QueriedRegister | undefined): boolean {
  if (other === undefined) return false;
  return a === undefined || other.ballot === undefined ? a === other.ballot : compareBallots(a, other.ballot) === 0;
}
