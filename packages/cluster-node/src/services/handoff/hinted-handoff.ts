/** Hinted handoff (Dynamo §4.6) of one member: which hints it keeps, their status, and the repair of ranges whose hints were dropped. */
import type { Decide } from '@kv/lsm-storage/core';
import { type Stamp, zeroStamp } from '@kv/quorum';
import type { Factory, Uses } from '../../base/basics.ts';
import { nameOfRange, type Range } from '../../base/range.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { isLeaving } from '../../cluster/topology/places.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { birthOfActor } from '../../replica/dot-actor.ts';
import type { Watermarks } from '../../replica/ranges/watermarks.ts';
import type { Repairer } from '../anti-entropy/repairer.ts';
import type { BackupBarrier } from '../backup/backup-barrier.ts';
import type { HintReplayer } from './hint-replayer.ts';
import type { DropCause, HintsOfRange, HintStore } from './hint-store.ts';

/** The hints for one owner. */
export interface HintStatus {
  /** Id of the intended owner. */
  readonly owner: string;
  readonly count: number;
  /** As they count towards the bound: uncompressed. */
  readonly bytes: number;
  /** Since the oldest was written, or somewhat more. */
  readonly oldestAgeMs: number;
  /** Handed over to the owner since this member started. */
  readonly replayed: number;
  /** Not kept, or not until the owner had them, for want of room or for their age: since this member started. */
  readonly dropped: number;
}

interface HintStoreParts
  extends Uses<'corrected' | 'counters' | 'dotActor' | 'engine' | 'failures' | 'hlc' | 'options' | 'self'> {
  readonly clocks: MemberClocks;
  readonly backupBarrier: BackupBarrier;
  readonly dirtyRanges: DirtyRanges;
  readonly strategies: { readonly decide: Decide; readonly hintStore: Factory<typeof HintStore> };
  readonly topology: () => PlacedTopology;
  readonly watermarks: Watermarks;
}

/** To be called before the first write. */
export function openHints(parts: HintStoreParts): HintStore {
  const { clocks, corrected, dirtyRanges, dotActor, options, self, strategies, topology } = parts;
  // Deletions that were forgotten before this member came are older: it has sealed no hints for them.
  const atBirth = (): Stamp => {
    // Its clock may have been ahead then.
    const bornMs = Math.min(birthOfActor(dotActor), clocks.certain.nowMs() || Number.POSITIVE_INFINITY);
    return { ms: Math.max(0, Math.trunc(bornMs) - options.purgeAfterMs), counter: 0 };
  };
  return strategies.hintStore(
    {
      ...parts,
      clock: corrected,
      decide: strategies.decide,
      partitions: topology().state.partitions,
      sealedUpTo: () => (topology().state.elastic === undefined ? zeroStamp : atBirth()),
      // The driver removes this member when it reports no hints: a later one would be lost.
      isClosed: () => isLeaving(self, topology().state),
      dropped: (range, intendedOwner, cause) => dirtyRanges.dropped(range, intendedOwner, cause),
    },
    { bytesPerOwner: options.hintBytesPerOwner, maxAgeMs: options.hintMaxAgeMs },
  );
}

export function hintStatus({
  corrected,
  hints,
  replayer,
}: Uses<'corrected'> & { readonly hints: HintStore; readonly replayer: HintReplayer }): HintStatus[] {
  const totals = new Map(hints.ledger.totals().map((each) => [each.owner, each]));
  const owners = new Set([...totals.keys(), ...replayer.replayed.keys(), ...hints.droppedOwners]);
  return [...owners].sort().map((owner) => {
    const { count = 0, bytes = 0, oldestMs } = totals.get(owner) ?? {};
    const oldestAgeMs = oldestMs === undefined ? 0 : Math.max(0, corrected.wallMs() - oldestMs);
    const [replayed, dropped] = [replayer.replayed.get(owner) ?? 0, hints.droppedFor(owner)];
    return { owner, count, bytes, oldestAgeMs, replayed, dropped };
  });
}

interface DirtyRangesParts extends Uses<'faults' | 'self'> {
  readonly membership: Membership;
  readonly peers: PeerRequests;
  readonly repairer: Repairer;
  readonly topology: () => PlacedTopology;
}

/**
 * Ranges in which an owner lacks a write because its hint was dropped. Repair begins with these ranges: at this member, if it owns the
 * range too, else at the other owners that are alive.
 */
export class DirtyRanges {
  readonly #parts: DirtyRangesParts;
  /** Ranges of which no owner was told yet: at most one entry for each range and owner. */
  readonly #untold = new Map<string, HintsOfRange>();

  constructor(parts: DirtyRangesParts) {
    this.#parts = parts;
  }

  /** If the keyspace was dropped, no owner lacks the write. So this is no fault, and there is nothing to repair. */
  dropped(range: Range, intendedOwner: string, cause: DropCause): void {
    if (cause === 'unknown-keyspace') return;
    this.#parts.faults.report('hints-dropped', { member: intendedOwner, cause });
    const { partition, keyspaceId } = range;
    this.#untold.set(`${nameOfRange(range)} ${intendedOwner}`, { partition, keyspaceId, intendedOwner });
  }

  /** Another member dropped hints. This member ignores messages about ranges that it does not own. */
  heard(range: Range, intendedOwner: string): void {
    const { self, repairer, topology } = this.#parts;
    if (intendedOwner !== self && ownersIn(topology(), range).includes(self)) repairer.mark(range, intendedOwner);
  }

  tick(): void {
    for (const [name, hints] of this.#untold) if (this.#tell(hints)) this.#untold.delete(name);
  }

  /** False when there is nobody to tell at the moment. */
  #tell({ intendedOwner, ...range }: HintsOfRange): boolean {
    const { self, membership, peers, topology } = this.#parts;
    const owners = ownersIn(topology(), range);
    // If another member has taken the place of the intended owner, it lacks the same writes. Nobody knows which member that is.
    const missing = owners.includes(intendedOwner) ? [intendedOwner] : owners;
    const alive = owners.filter((owner) => owner !== intendedOwner && membership.stateOf(owner) === 'alive');
    const told = owners.includes(self) ? [self] : alive;
    const { partition, keyspaceId } = range;
    for (const to of told) {
      for (const owner of missing.filter((each) => each !== to)) {
        if (to === self) this.heard(range, owner);
        else peers.send(to, { type: 'range-dirty', partition, intendedOwner: owner }, { keyspaceId });
      }
    }
    return told.length > 0 || owners.every((owner) => owner === intendedOwner);
  }
}
