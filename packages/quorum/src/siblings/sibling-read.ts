/**
 * One read of a set of siblings at its coordinator: it merges the sets of R replicas, as {@link QuorumRead} describes.
 * A replica need not send its set if another has sent one with the same digest.
 *
 * It is a synchronous state machine: the driver carries out the effects in order, and passes the replies in. `Content`
 * is opaque; the read only merges sets and compares their digests.
 */
import { invalid } from '../base/arguments.ts';
import { type Owner, QuorumRead, type QuorumReadEffect, type QuorumReadResult } from '../operations/quorum-read.ts';
import type { ReplicaPlan } from '../operations/replica-plan.ts';
import type { Version } from '../versions/version.ts';

/** A set as one replica holds it. */
export interface KnownSet<Content> {
  /** A digest of the set. Two sets must have the same digest exactly if they are equal. */
  readonly digest: string;
  /** For the receipt: the highest write id in the set. */
  readonly version: Version;
  /** Absent if only the digest was requested. */
  readonly content?: Content;
}

/** A set with its content. */
export type FullSet<Content> = KnownSet<Content> & { readonly content: Content };

/** Merges two sets. Must be commutative, associative and idempotent. */
export type MergeSets<Content> = (a: FullSet<Content>, b: FullSet<Content>) => FullSet<Content>;

interface Found<Content> {
  readonly set: FullSet<Content>;
}

/** The outcomes are those of `ReadResult`. A set whose siblings were all deleted is also `found`. */
export type SiblingReadResult<Content> = QuorumReadResult<Found<Content>>;

export type SiblingReadEffect<Content> = QuorumReadEffect<Found<Content>>;

export class SiblingRead<Content> extends QuorumRead<string, Found<Content>> {
  readonly #merge: MergeSets<Content>;
  /** Digests of the sets that are merged into `found`. */
  readonly #contained = new Set<string>();

  /**
   * @param plan must not be sloppy, because only owners have sets of siblings
   * @param startedAt monotonic milliseconds, the origin of the receipt's latencies
   */
  constructor(plan: ReplicaPlan, startedAt: number, merge: MergeSets<Content>) {
    super(plan, startedAt);
    this.#merge = merge;
  }

  /** Handles a replica's reply. `held` is `undefined` if the replica holds nothing. */
  receive(replica: string, held: KnownSet<Content> | undefined, now: number): SiblingReadEffect<Content>[] {
    if (held !== undefined && held?.digest === undefined) {
      throw invalid('INVALID_ARGUMENT', 'a reply must be { digest, version, content }, or undefined', held);
    }
    const owner = this.ownerThat(replica);
    if (owner === undefined) return [];
    if (held === undefined || held.content !== undefined) owner.isAwaited = false;
    // A late reply is merged too, but never undoes a repair that the same replica has confirmed since.
    if (held?.content !== undefined) this.#take({ ...held, content: held.content });
    if (!this.#isStale(owner, held)) this.told(owner, held?.digest, held?.version, now);
    return this.advance();
  }

  /** Records that a repair with the set of this digest is durable at `replica`, which now holds that set and perhaps more. */
  repaired(replica: string, digest: string): SiblingReadEffect<Content>[] {
    const owner = this.ownerThat(replica);
    if (owner === undefined || owner.repair === 'none' || !this.isFound(digest)) return [];
    return this.confirmed(owner, digest);
  }

  protected override missing(): readonly (readonly Owner<string>[])[] {
    const holders = this.owners.filter(({ mark }) => mark !== undefined && !this.#contained.has(mark));
    const digests = new Set(holders.map(({ mark }) => mark));
    return [...digests].map((digest) => holders.filter(({ mark }) => mark === digest));
  }

  protected override isFound(digest: string | undefined): boolean {
    return digest === this.found?.set.digest;
  }

  /** Merges a received set into the result. It stays merged even if the replica that sent it fails later. */
  #take(set: FullSet<Content>): void {
    if (this.#contained.has(set.digest)) return;
    const before = this.found?.set;
    const merged = before === undefined ? set : this.#merge(before, set);
    this.#contained.add(set.digest).add(merged.digest);
    if (merged.digest !== before?.digest) this.foundMore({ set: merged });
  }

  /**
   * True for a delayed reply. A replica's set only grows, so an empty reply is stale once the replica has reported a set, and a
   * reply with only a digest is stale once the replica has sent a whole set.
   */
  #isStale({ mark, repair }: Owner<string>, held: KnownSet<Content> | undefined): boolean {
    if (repair === 'acknowledged') return true;
    return mark !== undefined && (held === undefined || (held.content === undefined && this.#contained.has(mark)));
  }
}
