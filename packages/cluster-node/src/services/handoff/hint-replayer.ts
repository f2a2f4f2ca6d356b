/**
 * Replays hints to owners that are back, as ordinary writes. A `HintWindow` paces each owner. A hint is removed only
 * after its owner has acknowledged it, so an interrupted replay is simply repeated.
 */
import { HintWindow } from '@kv/quorum';
import type { Uses } from '../../base/basics.ts';
import { partitioningOf } from '../../base/partitioning.ts';
import { type Range, rangeNamed } from '../../base/range.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { BackupBarrier } from '../backup/backup-barrier.ts';
import type { CatchUpThrottle } from '../throttle/catch-up-throttle.ts';
import type { Hint, HintStore } from './hint-store.ts';

interface HintReplayerParts extends Uses<'clock' | 'counters' | 'ready'> {
  readonly backupBarrier: BackupBarrier;
  readonly catchUp: CatchUpThrottle;
  readonly hints: HintStore;
  readonly membership: Membership;
  readonly peers: PeerRequests;
  readonly topology: () => PlacedTopology;
}

/** The number of hints in one read. It is small, because their values stay in memory until they are delivered. */
const readAtOnce = 16;

export class HintReplayer {
  readonly #parts: HintReplayerParts;
  readonly #windows = new Map<string, HintWindow>();
  /**
   * For each owner with a running replay: wakes the replay, which waits for room in the window or for the last replies.
   */
  readonly #underWay = new Map<string, () => void>();
  /** How many hints each owner acknowledged, since this member started. */
  readonly replayed: Map<string, number> = new Map();

  constructor(parts: HintReplayerParts) {
    this.#parts = parts;
  }

  tick(): void {
    const { backupBarrier, hints, topology } = this.#parts;
    // No hint may be removed now, so each would have to be replayed again.
    if (backupBarrier.areHeld) return;
    // Only hints of dropped keyspaces are erased here. {@link AgedHints} handles hints for former owners.
    for (const group of hints.groups) {
      if (topology().keyspaceById(group.keyspaceId) === undefined) hints.dropAll(group, 'unknown-keyspace');
    }
    const { owners } = hints.ledger;
    for (const resume of this.#underWay.values()) resume();
    for (const owner of owners) if (this.#isOpenTo(owner) && !this.#underWay.has(owner)) void this.#replay(owner);
    for (const owner of this.#windows.keys()) if (!owners.includes(owner)) this.#windows.delete(owner);
  }

  #isOpenTo(owner: string): boolean {
    const { membership, ready } = this.#parts;
    return ready() && membership.stateOf(owner) === 'alive';
  }

  /** Makes one pass over the owner's hints. Hints that fail or arrive later wait for the next pass. */
  async #replay(owner: string): Promise<void> {
    const window = this.#windows.get(owner) ?? new HintWindow();
    const nextWakeUp = (): Promise<void> => new Promise((resume) => this.#underWay.set(owner, resume));
    const mayGo = (hint: Hint): boolean => window.mayStart(sizeOf(hint), this.#parts.clock.monotonicMs());
    this.#windows.set(owner, window);
    // From now on no tick begins another replay for the owner.
    this.#underWay.set(owner, () => undefined);
    for await (const hint of this.#hintsFor(owner)) {
      const turn = this.#parts.catchUp.turn();
      if (turn !== undefined) await turn;
      while (this.#isOpenTo(owner) && !mayGo(hint)) await nextWakeUp();
      if (!this.#isOpenTo(owner)) break;
      // The range may have moved during the wait. The owner would refuse the hint, and each refusal pauses all others.
      const range = partitioningOf(this.#parts.topology().state).renumbered(hint);
      if (this.#isServedBy(owner, range)) void this.#deliver(hint, window);
    }
    while (window.inFlight > 0) await nextWakeUp();
    this.#underWay.delete(owner);
  }

  /** While the owner is receiving a range, its hints would wait there and block all others. */
  #isServedBy(owner: string, range: Range): boolean {
    const topology = this.#parts.topology();
    return topology.moveOf(range)?.step?.to !== owner && ownersIn(topology, range).includes(owner);
  }

  async *#hintsFor(owner: string): AsyncIterable<Hint> {
    const { hints, topology } = this.#parts;
    const isServed = (range: Range): boolean => this.#isServedBy(owner, range);
    for (const name of hints.ledger.rangesOf(owner)) {
      const bucket = { ...rangeNamed(name), intendedOwner: owner };
      if (!partitioningOf(topology().state).partsOf(bucket).some(isServed)) continue;
      let page: readonly Hint[] = [];
      do {
        page = await hints.reader.page(bucket, page.at(-1)?.key, readAtOnce);
        yield* page.filter((hint) => isServed(partitioningOf(topology().state).renumbered(hint)));
      } while (page.length === readAtOnce);
    }
  }

  async #deliver(hint: Hint, window: HintWindow): Promise<void> {
    const { peers, clock, hints, counters } = this.#parts;
    const { intendedOwner: owner, partition, keyspaceId, key, record } = hint;
    const startedAt = clock.monotonicMs();
    const bytes = sizeOf(hint);
    window.started(bytes);
    // The owner finds the partition by the key, if it is not the bucket.
    const message = { type: 'replica-write', partition, key, ...record, background: true } as const;
    const answer = await peers.call({ to: owner, keyspaceId, message });
    if (answer.type === 'error') {
      window.failed(bytes, clock.monotonicMs());
      if (answer.code === 'BELOW_WATERMARK') hints.dropRefused(hint);
    } else {
      window.succeeded(bytes, clock.monotonicMs() - startedAt);
      counters.hintsReplayed += 1;
      this.replayed.set(owner, (this.replayed.get(owner) ?? 0) + 1);
      hints.remove(hint);
    }
    this.#underWay.get(owner)?.();
  }
}

function sizeOf({ key, record }: Hint): number {
  return key.length + record.meta.length + record.value.length;
}
