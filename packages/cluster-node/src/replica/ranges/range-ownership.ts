/** Decides whether this member serves a range while copies move. It refuses nothing in a cluster in which nothing has ever moved. */
import type { StorageEngine } from '@kv/lsm-storage/core';
import type { Refusal } from '@kv/wire';
import type { Range } from '../../base/range.ts';
import { refusal } from '../../base/refusals.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { IncomingRanges } from './incoming-ranges.ts';

/** A request can wait for this: it mostly takes milliseconds to take a range over, unless the other member is down. */
export const notReceivedYet: Refusal = refusal('NOT_READY', 'this member is taking the range over from another one');
const elsewhere = refusal('NOT_AN_OWNER', 'this member does not own the keys that it was asked for');
const movedSince = refusal('EPOCH_TOO_OLD', 'copies of the range have moved since the request was planned');

export class RangeOwnership {
  readonly incomingRanges: IncomingRanges;
  readonly #self: string;
  readonly #topology: () => PlacedTopology;

  /** To be made before the first write. */
  constructor(engine: StorageEngine, self: string, topology: () => PlacedTopology) {
    this.incomingRanges = new IncomingRanges(engine, self);
    this.#self = self;
    this.#topology = topology;
  }

  /** @deprecated Use {@link incomingRanges}. */
  get takings(): IncomingRanges {
    return this.incomingRanges;
  }

  /**
   * @param planned the epoch by which the request was planned; this member knows it. A request that was planned before this member got the
   * range was meant for another copy, which may have answered it already.
   */
  refusal(range: Range, planned: number): Refusal | undefined {
    const topology = this.#topology();
    if (topology.state.elastic === undefined) return undefined;
    if (!this.owns(range)) return planned < topology.epoch ? movedSince : elsewhere;
    if (planned < (this.incomingRanges.of(range)?.since ?? 0)) return movedSince;
    return this.incomingRanges.isTaking(range) ? notReceivedYet : undefined;
  }

  /** Whether requests for the range are for this member. */
  owns(range: Range): boolean {
    return ownersIn(this.#topology(), range).includes(this.#self);
  }

  /** Whether this member serves the range now. For a request that was checked before, and has waited since. */
  answersFor(range: Range): boolean {
    return this.refusal(range, this.#topology().epoch) === undefined;
  }

  /**
   * Whether `member` may copy the range from this member. It may if it takes the place of this member, or if it fills a vacant or
   * additional place and this member is an owner. When a place is dropped, every remaining owner may.
   */
  givesTo(member: string | undefined, range: Range): boolean {
    const { owners = [], step } = this.#topology().moveOf(range) ?? {};
    const receivers = step?.kind === 'drop' ? owners : [step?.to];
    if (member === undefined || !receivers.includes(member)) return false;
    return step?.from === undefined ? this.answersFor(range) : step.from === this.#self;
  }

  /**
   * Whether this member may compare the range with other owners. After such comparisons deletions are purged. A copy that is being dropped
   * may have older records than these deletions. So the remaining owners take its records first, unless this copy is gone.
   */
  mayCompare(range: Range): boolean {
    const { step } = this.#topology().moveOf(range) ?? {};
    const isDropped = step?.kind === 'drop' && step.from !== undefined;
    return this.answersFor(range) && !isDropped;
  }
}
