/**
 * The table of members: this member, the others as gossip reports them, and the tombstones of removed ones. It merges
 * states and reports what changed. It does not detect failures.
 */
import type { GossipEffect } from '../api/gossip-effect.ts';
import type { ForgottenMember, ResolvedOptions } from '../api/gossiper-options.ts';
import { type Acquaintance, MemberLiveness } from '../detection/member-liveness.ts';
import type { PhiAccrualOptions } from '../detection/phi-accrual-detector.ts';
import { gossipLimits } from '../messages/gossip-limits.ts';
import { compareStates, type MemberState, type MemberStatus } from '../messages/member-state.ts';
import { type MemberRecord, viewOf } from './member-record.ts';
import { Tombstones } from './tombstones.ts';

/** An interval between arrivals counts as at most this many heartbeat intervals. */
const maxInterval = 5;

export interface Version {
  readonly generation: number;
  readonly heartbeat: number;
}

const unknownVersion: Version = { generation: 0, heartbeat: 0 };

export class Membership {
  readonly #options: ResolvedOptions;
  readonly #admits: (id: string) => boolean;
  readonly #rhythm: PhiAccrualOptions;
  readonly #records = new Map<string, MemberRecord>();
  /** Caches {@link others}; `undefined` if it must be sorted again. */
  #sorted: readonly MemberRecord[] | undefined;
  readonly #tombstones: Tombstones;
  #self: MemberState;

  constructor(options: ResolvedOptions, admits: (id: string) => boolean) {
    const { id, generation, status, address } = options;
    this.#options = options;
    this.#admits = admits;
    this.#self = { id, generation, heartbeat: 0, status, address };
    this.#tombstones = new Tombstones(gossipLimits.tombstones, options.forgotten);
    this.#rhythm = {
      expectedIntervalMs: options.heartbeatIntervalMs,
      threshold: options.phiThreshold,
      minDeviationMs: options.minDeviationMs,
      windowSize: options.arrivalWindow,
      maxIntervalMs: maxInterval * options.heartbeatIntervalMs,
    };
  }

  get self(): MemberState {
    return this.#self;
  }

  /**
   * The other members, including those that left recently. Sorted by id, so that no choice depends on the order of
   * arrival.
   */
  get others(): readonly MemberRecord[] {
    return (this.#sorted ??= [...this.#records.values()].sort((a, b) => (a.state.id < b.state.id ? -1 : 1)));
  }

  get forgotten(): ForgottenMember[] {
    return this.#tombstones.list();
  }

  record(id: string): MemberRecord | undefined {
    return this.#records.get(id);
  }

  /** The newest known state of a member, including this member and those that left long ago. */
  state(id: string): MemberState | undefined {
    if (id === this.#self.id) return this.#self;
    return this.#records.get(id)?.state ?? this.#tombstones.get(id)?.leftState ?? undefined;
  }

  /** The known version of a member, from which jumps are measured: (0, 0) if nothing is known. */
  versionOf(id: string): Version {
    const state = this.state(id);
    if (state !== undefined) return state;
    const tombstone = this.#tombstones.get(id);
    return tombstone === undefined ? unknownVersion : { generation: tombstone.generation, heartbeat: 0 };
  }

  /** True if a member that is not in the table would be admitted with this generation. */
  welcomes(id: string, generation: number): boolean {
    return this.#records.size < this.#options.maxMembers && !this.bars(id, generation) && this.#admits(id);
  }

  /** True if this generation of the member was forgotten. */
  bars(id: string, generation: number): boolean {
    const tombstone = this.#tombstones.get(id);
    return tombstone !== undefined && tombstone.generation >= generation;
  }

  /** True if the member was removed by `forget`. Unlike one that left, it gets no more replies. */
  banned(id: string): boolean {
    return this.#tombstones.get(id)?.leftState === null;
  }

  /** Applies the change to this member's state, and raises its heartbeat. */
  renewSelf(change: { readonly status?: MemberStatus; readonly address?: string } = {}): void {
    this.#self = { ...this.#self, ...change, heartbeat: this.#self.heartbeat + 1 };
  }

  /** True for a state of this member that is later than its own: another process has, or had, this member's id. */
  isLaterSelf(state: MemberState): boolean {
    return state.id === this.#self.id && compareStates(state, this.#self) > 0;
  }

  /**
   * Merges a state that `from` sent, and returns the resulting events; `undefined` if the table is full.
   * @param isStale true if the sender itself suspects the member. The state may be new here, but is no sign of life
   */
  merge(state: MemberState, from: string, now: number, isStale = false): GossipEffect[] | undefined {
    if (state.id === this.#self.id) return [];
    const record = this.#records.get(state.id);
    if (record === undefined) return this.#meet(state, from === state.id ? 'spoke' : 'hearsay', now);
    return compareStates(state, record.state) <= 0 ? [] : this.#update(record, state, now, isStale);
  }

  /** Removes the member permanently, up to the given generation. */
  forget(id: string, generation: number): GossipEffect[] {
    const record = this.#records.get(id);
    const through = Math.max(generation, record?.state.generation ?? 0);
    this.#tombstones.add({ id, generation: through, leftState: null });
    this.#remove(id);
    const inForce = this.#tombstones.get(id)?.generation ?? through;
    return [{ type: 'member-forgotten', id, generation: inForce }];
  }

  /** Replaces members with tombstones once `leftRetentionMs` has passed since they left. */
  expireLeft(now: number): GossipEffect[] {
    const due = this.others.filter(({ leftAt }) => leftAt !== null && now - leftAt >= this.#options.leftRetentionMs);
    return due.map(({ state }) => {
      this.#tombstones.add({ id: state.id, generation: state.generation, leftState: state });
      this.#remove(state.id);
      return { type: 'member-forgotten', id: state.id, generation: state.generation };
    });
  }

  #meet(state: MemberState, acquaintance: Acquaintance, now: number): GossipEffect[] | undefined {
    // An unknown member that has already left is ignored. Keeping it would pass it on to new members for ever.
    if (state.status === 'left' || this.bars(state.id, state.generation) || !this.#admits(state.id)) return [];
    if (this.#records.size >= this.#options.maxMembers) return undefined;
    this.#tombstones.delete(state.id);
    const record: MemberRecord = { state, liveness: this.#newLiveness(acquaintance, now), leftAt: null };
    this.#records.set(state.id, record);
    this.#sorted = undefined;
    return [{ type: 'member-joined', member: viewOf(record) }];
  }

  #update(record: MemberRecord, state: MemberState, now: number, isStale: boolean): GossipEffect[] {
    const previous = record.state;
    const wasAlive = record.liveness.liveness === 'alive';
    const restarted = state.generation > previous.generation;
    record.state = state;
    if (restarted) {
      record.liveness = this.#newLiveness('spoke', now);
      record.leftAt = null;
    }
    if (state.status === 'left') {
      record.leftAt ??= now;
      record.liveness.leave();
    } else if (!restarted && !isStale) {
      record.liveness.heard(now);
    }
    return describeChange(record, previous, wasAlive);
  }

  /**
   * A member known by hearsay gets the longest time to prove itself alive. The number of peers that could confirm is
   * not known yet either.
   */
  #newLiveness(acquaintance: Acquaintance, now: number): MemberLiveness {
    const { suspicionMinMs, suspicionMaxMs, confirmations } = this.#options;
    const bounds = { minMs: suspicionMinMs, maxMs: suspicionMaxMs, expectedConfirmations: confirmations };
    return new MemberLiveness(this.#rhythm, acquaintance, bounds, now);
  }

  #remove(id: string): void {
    if (this.#records.delete(id)) this.#sorted = undefined;
  }
}

/**
 * Returns the events between `previous` and the record's state. A higher heartbeat alone, by far the most common
 * change, gives none.
 */
function describeChange(record: MemberRecord, previous: MemberState, wasAlive: boolean): GossipEffect[] {
  const { generation, status, address } = record.state;
  const effects: GossipEffect[] = [];
  if (generation > previous.generation) {
    const previousGeneration = previous.generation;
    effects.push({ type: 'member-restarted', member: viewOf(record), previousGeneration });
  }
  if (status !== previous.status) {
    effects.push({ type: 'status-changed', member: viewOf(record), previous: previous.status });
  }
  if (address !== previous.address) {
    effects.push({ type: 'address-changed', member: viewOf(record), previous: previous.address });
  }
  if (!wasAlive && record.liveness.liveness === 'alive') effects.push({ type: 'member-alive', member: viewOf(record) });
  return effects;
}
