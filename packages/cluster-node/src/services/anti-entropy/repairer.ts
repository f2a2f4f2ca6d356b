/**
 * Anti-entropy (Dynamo §4.7): keeps the ranges of this member in step with every other owner, continuously and at low
 * priority, whether anybody reads them or not.
 */
import { RepairSchedule } from '@kv/anti-entropy';
import type { BatchOperation } from '@kv/lsm-storage/core';
import { systemKey } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { nameOfRange, numberOfRange, type Range, rangeNamed, rangeNumbered } from '../../base/range.ts';
import { decodeWholeNumber, encodeWholeNumber } from '../../base/whole-number.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import { ownersIn, rangesIn } from '../../cluster/topology/ranges.ts';
import type { Topology } from '../../cluster/topology/topology.ts';
import type { RangeOwnership } from '../../replica/ranges/range-ownership.ts';
import type { TransferThrottle } from '../throttle/transfer-throttle.ts';
import { type ExchangeParts, repairWith } from './exchange-driver.ts';

interface RepairerParts
  extends ExchangeParts,
    Uses<'clock' | 'corrected' | 'engine' | 'failures' | 'options' | 'random' | 'ready'> {
  readonly throttle: TransferThrottle;
  readonly membership: Membership;
  readonly ownership: RangeOwnership;
}

/** The range and the owner with whom it was compared the longest ago. */
export interface RepairDebt extends Range {
  readonly peer: string;
  /** Milliseconds since everything was last known to be with both, since this member had the range if never; over its restarts too. */
  readonly ageMs: number;
}

/** What could not be read is read again after so many milliseconds. */
const rereadMs = 60_000;

/** All pairings are looked through for the oldest one. */
const noteEveryMs = 5000;
const confirmedKey = systemKey('confirmed-time');
/** It is written anew when so many milliseconds were gained: a restart may count so much too much. */
const writeEveryMs = 10_000;

/** A member that hears no other owner for so long after its start counts as caught up: the others may be down for good. */
const aloneMs = 60_000;

/** While this member serves requests, it counts hash trees only for so many milliseconds in each tick. */
const busyCountMs = 20;

export class Repairer {
  readonly #parts: RepairerParts;
  readonly #schedule: RepairSchedule;
  #rereadAt = 0;
  #noteAt = 0;
  /** Monotonic milliseconds; `undefined`: it has not begun. */
  #startedAt: number | undefined;
  #caughtUp = false;
  #isCounting = false;
  /** Milliseconds since 1970: up to then everything was known to be with all other owners; `undefined`: nothing was ever compared. */
  #confirmedMs: number | undefined;

  constructor(parts: RepairerParts) {
    const stored = parts.engine.getSync(confirmedKey);
    this.#parts = parts;
    this.#confirmedMs = stored && decodeWholeNumber(stored);
    this.#schedule = new RepairSchedule(parts.random, { intervalMs: parts.options.repairIntervalMs });
  }

  start(): void {
    const { topology, clock } = this.#parts;
    const startedAt = clock.monotonicMs();
    this.follow(topology(), rangesIn(topology()).map(numberOfRange));
    this.#startedAt = startedAt;
  }

  /** The ranges with these numbers may have other owners than before. */
  follow(topology: Topology, changed: Iterable<number>): void {
    const { self, clock, corrected } = this.#parts;
    const now = clock.monotonicMs();
    const wallMs = corrected.wallMs();
    const owedMs = this.#startedAt === undefined ? Math.max(0, wallMs - (this.#confirmedMs ?? wallMs)) : 0;
    // What was owed before a restart is owed after it as well. A range that comes while this member runs owes nothing yet.
    for (const range of Array.from(changed, rangeNumbered)) {
      const owners = ownersIn(topology, range);
      // The member that fills a vacant place copies the whole range. Until then the other owners owe it nothing.
      const others = owners.filter((owner) => owner !== self && !isVacant(owner));
      const peers = owners.includes(self) ? others : [];
      this.#schedule.setPeers(nameOfRange(range), peers, now, now - owedMs);
    }
  }

  tick(): void {
    const { clock, trees } = this.#parts;
    const now = clock.monotonicMs();
    if (now >= this.#rereadAt) {
      this.#rereadAt = now + rereadMs;
      trees.retryUnreadable();
    }
    if (!this.#isCounting) void this.#count(now + busyCountMs);
    this.#begin();
    this.#noteConfirmed();
  }

  /** An idle member counts until all trees are complete, a busy one until the monotonic time `busyUntil`. */
  async #count(busyUntil: number): Promise<void> {
    const { clock, throttle, ready, trees } = this.#parts;
    const hasTime = (): boolean => clock.monotonicMs() < busyUntil || throttle.busyForMs() === 0;
    this.#isCounting = true;
    while (ready() && hasTime() && (await trees.buildNext()));
    this.#isCounting = false;
  }

  /** The owner is known to miss something of the range: its comparison comes before all that are not marked. */
  mark(range: Range, peer: string): void {
    this.#schedule.mark({ range: nameOfRange(range), peer });
  }

  debt(): RepairDebt | undefined {
    const debt = this.#schedule.debt(this.#parts.clock.monotonicMs());
    return debt && { ...rangeNamed(debt.range), peer: debt.peer, ageMs: debt.ageMs };
  }

  /** Whether each range was compared, since this member started, with every other owner that was up. Once true it stays so. */
  get caughtUp(): boolean {
    const now = this.#parts.clock.monotonicMs();
    const runsForMs = now - (this.#startedAt ?? 0);
    const ofAlive = this.#schedule.debt(now, this.#isAlive);
    // A member that starts before its network works hears no other member at first, and still lacks the writes that it missed.
    const debt = ofAlive ?? (runsForMs < aloneMs ? this.#schedule.debt(now) : undefined);
    this.#caughtUp ||= debt === undefined || debt.ageMs <= runsForMs;
    return this.#caughtUp;
  }

  readonly #isAlive = (peer: string): boolean => this.#parts.membership.stateOf(peer) === 'alive';

  #noteConfirmed(): void {
    const { clock, corrected, engine, failures } = this.#parts;
    if (clock.monotonicMs() < this.#noteAt) return;
    this.#noteAt = clock.monotonicMs() + noteEveryMs;
    const debt = this.debt();
    const confirmedMs = Math.trunc(corrected.wallMs() - (debt?.ageMs ?? 0));
    if (debt === undefined || Math.abs(confirmedMs - (this.#confirmedMs ?? 0)) < writeEveryMs) return;
    this.#confirmedMs = confirmedMs;
    failures.trackWrite(engine.put(confirmedKey, encodeWholeNumber(confirmedMs)));
  }

  /** What it keeps on disk, to be written anew: what is stored of it is about to go. */
  restated(): BatchOperation[] {
    if (this.#confirmedMs === undefined) return [];
    return [{ type: 'put', key: confirmedKey, value: encodeWholeNumber(this.#confirmedMs) }];
  }

  #begin(): void {
    const { clock, ready } = this.#parts;
    const pairing = ready() ? this.#schedule.begin(clock.monotonicMs(), this.#isAlive) : undefined;
    if (pairing === undefined) return;
    const range = rangeNamed(pairing.range);
    if (!this.isCounted(range)) return this.#schedule.finished(pairing, false, clock.monotonicMs());
    this.compare(range, pairing.peer, (confirmed) => {
      this.#schedule.finished(pairing, confirmed, clock.monotonicMs());
      this.#begin();
    });
  }

  /** False while what is stored of the range is yet to be counted: until then nothing can be compared. */
  isCounted(range: Range): boolean {
    return this.#parts.trees.of(range)?.complete === true;
  }

  /**
   * Compares the range with another owner and repairs what differs. `done`: whether everything that was written before this
   * began is with both.
   */
  compare(range: Range, peer: string, done: (confirmed: boolean) => void): void {
    const { self, counters, failures, ready, topology, ownership } = this.#parts;
    const isOwner = ownersIn(topology(), range).includes(self) && ownership.mayCompare(range);
    // Whoever gives a range up or takes it over has a tree of it too.
    if (!ready() || !isOwner || !this.isCounted(range)) return done(false);
    void repairWith(this.#parts, range, peer)
      .catch((error: unknown) => {
        if (ready()) failures.readFailed(error);
        return false;
      })
      .then((confirmed) => {
        counters[confirmed ? 'exchangesConfirmed' : 'exchangesFailed'] += 1;
        done(confirmed);
      });
  }
}
