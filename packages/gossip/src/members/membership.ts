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
import { ExpiredMembers } from './expired-members.ts';
import { byId, type MemberRecord, viewOf } from './member-record.ts';
import { Tombstones } from './tombstones.ts';

/** An interval between arrivals counts as at most this many heartbeat intervals. */
const maxInterval = 5;

export interface Version {
  readonly generation: number;
  readonly heartbeat: number;
}

const unknownVersion: Version = { generation: 0, heartbeat: 0 };

export class Membership {
  /** Increases with every change of a state or a liveness, except when only a heartbeat rose. */
  revision = 0;
  readonly expired: ExpiredMembers = new ExpiredMembers(gossipLimits.tombstones);
  readonly #options: ResolvedOptions;
  readonly #admits: (id: string) => boolean;
  readonly #rhythm: PhiAccrualOptions;
  readonly #records = new Map<string, MemberRecord>();
  /** The other members, sorted by id. The array is replaced on every change, and never changed in place. */
  #sorted: readonly MemberRecord[] = [];
  readonly #left = new Set<MemberRecord>();
  readonly #tombstones: Tombstones;
  readonly #own: { state: MemberState };

  constructor(options: ResolvedOptions, admits: (id: string) => boolean) {
    const { id, generation, status, address } = options;
    this.#options = options;
    this.#admits = admits;
    this.#own = { state: { id, generation, heartbeat: 0, status, address } };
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
    return this.#own.state;
  }

  /**
   * The other members, including those that left recently. Sorted by id, so that no choice depends on the order of
   * arrival.
   */
  get others(): readonly MemberRecord[] {
    return this.#sorted;
  }

  /**
   * The other members whose states are sent to peers without a request. If `downRetentionMs` is set, these are only the members
   * that are alive or have left. Otherwise each new member would learn of dead members, and pass them on before they expire.
   */
  get shared(): readonly MemberRecord[] {
    if (this.#options.downRetentionMs === Number.POSITIVE_INFINITY) return this.#sorted;
    return this.#sorted.filter(({ liveness, leftAt }) => liveness.liveness === 'alive' || leftAt !== null);
  }

  /** Like {@link shared}, but includes this member. The entries are live: each always shows the newest state of its member. */
  all(): readonly { readonly state: MemberState }[] {
    return inserted<{ readonly state: MemberState }>(this.shared, this.#own);
  }

  get forgotten(): ForgottenMember[] {
    return this.#tombstones.list();
  }

  record(id: string): MemberRecord | undefined {
    return this.#records.get(id);
  }

  /** The newest known state of a member, including this member and those that expired or left long ago. */
  state(id: string): MemberState | undefined {
    if (id === this.self.id) return this.self;
    return this.#records.get(id)?.state ?? this.#tombstones.get(id)?.leftState ?? this.expired.get(id);
  }

  /** Returns the known version of a member, or (0, 0) if the member is unknown. The limits on version jumps apply relative to it. */
  versionOf(id: string): Version {
    const state = this.state(id);
    if (state !== undefined) return state;
    const tombstone = this.#tombstones.get(id);
    return tombstone === undefined ? unknownVersion : { generation: tombstone.generation, heartbeat: 0 };
  }

  /** True if an unknown member may enter the table with this generation. It does not check whether the table has room. */
  welcomes(id: string, generation: number): boolean {
    return !this.bars(id, generation) && this.#admits(id);
  }

  /** True if the table has a free slot, or a down member that can be evicted. */
  get hasRoom(): boolean {
    return this.#records.size < this.#options.maxMembers || this.#longestDown() !== undefined;
  }

  /** True if this generation of the member was forgotten. */
  bars(id: string, generation: number): boolean {
    const tombstone = this.#tombstones.get(id);
    return tombstone !== undefined && tombstone.generation >= generation;
  }

  /** True if the member was removed by `forget`. Such a member gets no more replies, unlike a member that left. */
  banned(id: string): boolean {
    return this.#tombstones.get(id)?.leftState === null;
  }

  /** Applies the change to this member's state, and raises its heartbeat. */
  renewSelf(change: { readonly status?: MemberStatus; readonly address?: string } = {}): void {
    const previous = this.self;
    const { id, generation, heartbeat } = previous;
    const { status = previous.status, address = previous.address } = change;
    this.#own.state = { id, generation, heartbeat: heartbeat + 1, status, address };
    if (!isSameButHeartbeat(previous, this.self)) this.revision += 1;
  }

  /** True if the state has this member's id but is newer than its own state. Another process then has, or had, the same id. */
  isLaterSelf(state: MemberState): boolean {
    return state.id === this.self.id && compareStates(state, this.self) > 0;
  }

  /**
   * Merges a state that `from` sent, and returns the resulting events; `undefined` if the table is full.
   * @param isStale true if the sender itself suspects the member. The state may be new here, but is no sign of life
   */
  merge(state: MemberState, from: string, now: number, isStale = false): GossipEffect[] | undefined {
    if (state.id === this.self.id) return [];
    const record = this.#records.get(state.id);
    if (record === undefined) return this.#meet(state, from === state.id ? 'spoke' : 'hearsay', now);
    return compareStates(state, record.state) <= 0 ? [] : this.#update(record, state, now, isStale);
  }

  /** Removes the member permanently, up to the given generation. */
  forget(id: string, generation: number): GossipEffect[] {
    const known = this.#records.get(id)?.state ?? this.expired.get(id);
    const through = Math.max(generation, known?.generation ?? 0);
    this.expired.delete(id);
    this.#tombstones.add({ id, generation: through, leftState: null });
    this.#remove(id);
    const inForce = this.#tombstones.get(id)?.generation ?? through;
    return [{ type: 'member-forgotten', id, generation: inForce }];
  }

  /** Replaces members with tombstones once `leftRetentionMs` has passed since they left. */
  expireLeft(now: number): GossipEffect[] {
    const due = [...this.#left].filter(
      ({ leftAt }) => leftAt !== null && now - leftAt >= this.#options.leftRetentionMs,
    );
    return due.sort(byId).map(({ state }) => {
      this.#tombstones.add({ id: state.id, generation: state.generation, leftState: state });
      this.#remove(state.id);
      return { type: 'member-forgotten', id: state.id, generation: state.generation };
    });
  }

  /** Drops the members that have been down for `downRetentionMs`. */
  expireDown(now: number): GossipEffect[] {
    const latest = now - this.#options.downRetentionMs;
    if (latest < 0) return [];
    return this.#sorted.filter(({ liveness }) => liveness.convictedAt <= latest).map((record) => this.#expire(record));
  }

  #expire({ state }: MemberRecord): GossipEffect {
    this.expired.add(state);
    this.#remove(state.id);
    return { type: 'member-forgotten', id: state.id, generation: state.generation };
  }

  #longestDown(): MemberRecord | undefined {
    let longest: MemberRecord | undefined;
    for (const record of this.#sorted) {
      if (record.liveness.convictedAt < (longest?.liveness.convictedAt ?? Number.POSITIVE_INFINITY)) longest = record;
    }
    return longest;
  }

  #meet(state: MemberState, acquaintance: Acquaintance, now: number): GossipEffect[] | undefined {
    // Ignore an unknown member that has already left. Otherwise its state would be passed on to new members for ever.
    if (state.status === 'left' || !this.welcomes(state.id, state.generation)) return [];
    const last = this.expired.get(state.id);
    if (last !== undefined && compareStates(state, last) <= 0) return [];
    const effects: GossipEffect[] = [];
    if (this.#records.size >= this.#options.maxMembers) {
      const down = this.#longestDown();
      if (down === undefined) return undefined;
      effects.push(this.#expire(down));
    }
    this.#tombstones.delete(state.id);
    this.expired.delete(state.id);
    const record: MemberRecord = { state, liveness: this.#newLiveness(acquaintance, now), leftAt: null };
    this.#records.set(state.id, record);
    this.#sorted = inserted(this.#sorted, record);
    this.revision += 1;
    return [...effects, { type: 'member-joined', member: viewOf(record) }];
  }

  #update(record: MemberRecord, state: MemberState, now: number, isStale: boolean): GossipEffect[] {
    const previous = record.state;
    const wasAlive = record.liveness.liveness === 'alive';
    const restarted = state.generation > previous.generation;
    record.state = state;
    if (!wasAlive || !isSameButHeartbeat(previous, state)) this.revision += 1;
    if (restarted) {
      record.liveness = this.#newLiveness('spoke', now);
      record.leftAt = null;
      this.#left.delete(record);
    }
    if (state.status === 'left') {
      record.leftAt ??= now;
      this.#left.add(record);
      record.liveness.leave();
    } else if (!restarted && !isStale) {
      record.liveness.heard(now);
    }
    return describeChange(record, previous, wasAlive);
  }

  /**
   * Creates the failure detection state of a member. A member known only through peers gets the longest suspicion timeout to
   * prove itself alive, also because the number of peers that could confirm a suspicion is not known yet.
   */
  #newLiveness(acquaintance: Acquaintance, now: number): MemberLiveness {
    const { suspicionMinMs, suspicionMaxMs, confirmations } = this.#options;
    const bounds = { minMs: suspicionMinMs, maxMs: suspicionMaxMs, expectedConfirmations: confirmations };
    return new MemberLiveness(this.#rhythm, acquaintance, bounds, now);
  }

  #remove(id: string): void {
    const record = this.#records.get(id);
    if (record === undefined) return;
    this.#records.delete(id);
    this.#left.delete(record);
    this.#sorted = this.#sorted.filter((each) => each !== record);
    this.revision += 1;
  }
}

/** Returns a copy of a list that is sorted by id, with one more member. */
function inserted<Member extends Pick<MemberRecord, 'state'>>(sorted: readonly Member[], member: Member): Member[] {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (byId(sorted[middle] as Member, member) < 0) low = middle + 1;
    else high = middle;
  }
  return sorted.slice(0, low).concat([member], sorted.slice(low));
}

function isSameButHeartbeat(a: MemberState, b: MemberState): boolean {
  return a.generation === b.generation && a.status === b.status && a.address === b.address;
}

/**
 * Returns the events for the change from `previous` to the record's state. A higher heartbeat alone, by far the most common
 * change, gives no event.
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
