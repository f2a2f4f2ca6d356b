/**
 * One member's side of the gossip protocol: rounds, exchanges and failure detection. It is synchronous; the driver does
 * all I/O.
 */
import type { GossiperDependencies } from './gossiper-dependencies.ts';
import { GossipError } from './api/errors.ts';
import type { GossipEffect, MemberView } from './api/gossip-effect.ts';
import { GossipCounters, type GossipStatistics } from './api/gossip-statistics.ts';
import {
  type ForgottenMember,
  type GossiperOptions,
  invalid,
  type ResolvedOptions,
  resolveOptions,
} from './api/gossiper-options.ts';
import { LocalHealth } from './detection/local-health.ts';
import { type Passage, TickClock } from './detection/tick-clock.ts';
import {
  answerDigests,
  answerSummary,
  countTurnedAway,
  digestsToShow,
  statesAfterSummary,
  statesWanted,
  toDigest,
} from './exchange.ts';
import { FailureJudgement } from './members/failure-judgement.ts';
import { type MemberRecord, viewOf } from './members/member-record.ts';
import { Membership } from './members/membership.ts';
import { isBoundedText } from './messages/bounded-text.ts';
import { gossipLimits } from './messages/gossip-limits.ts';
import type { GossipAck, GossipMessage, GossipSyn } from './messages/gossip-message.ts';
import { type Digest, isAhead, isMemberStatus, type MemberStatus } from './messages/member-state.ts';
import { type Refusal, refused, validateMessage } from './messages/message-validation.ts';
import { SizeLimit, sizeAsJson } from './messages/size-limit.ts';
import { chooseExpired, choosePeers, Seeds } from './peer-selection.ts';
import { type Random, sample } from './random.ts';
import { Summaries } from './summary.ts';

/** `spreading-leave`: this member has left and is still announcing it. `silent`: calls no longer return effects. */
export type GossipActivity = 'gossiping' | 'spreading-leave' | 'silent';

/**
 * Cluster membership and failure detection for one member.
 *
 * Call {@link tick} several times in a heartbeat interval, or when {@link nextTickAt} is due, and {@link receive} for each message;
 * carry out the effects in their order. `now` is one monotonic clock in milliseconds; one that runs backwards counts as standing still.
 */
export class Gossiper {
  readonly #options: ResolvedOptions;
  readonly #random: Random;
  readonly #membership: Membership;
  readonly #judgement: FailureJudgement;
  readonly #summaries: Summaries;
  readonly #readsSummaries: (id: string) => boolean;
  readonly #sizeLimit: SizeLimit;
  readonly #health: LocalHealth;
  readonly #clock: TickClock;
  #activity: GossipActivity = 'gossiping';
  #nextRoundAt = Number.NEGATIVE_INFINITY;
  /** When this member's state last advanced. */
  #renewedAt = 0;
  /** The number of live members that the current round contacted. */
  #asked = 0;
  /** The number of replies since the current round began. */
  #answers = 0;
  /** Remaining rounds that announce the leave; meaningful while `spreading-leave`. */
  #leaveRoundsToGo = 0;
  readonly #counters = new GossipCounters();
  #seeds: Seeds;
  /**
   * While true, rounds do not raise the heartbeat. The other members then report this member down, but it still receives their
   * gossip.
   */
  holdsHeartbeat = false;

  /** @throws GossipError `INVALID_OPTION` */
  constructor(dependencies: GossiperDependencies, options: GossiperOptions) {
    this.#options = resolveOptions(options);
    this.#random = dependencies.random;
    this.#membership = new Membership(this.#options, dependencies.admits ?? (() => true));
    this.#seeds = new Seeds(this.#options.seeds, this.#membership);
    this.#judgement = new FailureJudgement(this.#membership, this.#options);
    this.#summaries = new Summaries(this.#membership);
    this.#readsSummaries = dependencies.readsSummaries ?? (() => false);
    this.#health = new LocalHealth(this.#options.maxLocalHealth);
    this.#clock = new TickClock(this.#options.heartbeatIntervalMs, this.#options.maxLocalPauseMs);
    this.#sizeLimit = new SizeLimit(this.#options.maxMessageBytes, dependencies.sizeOf ?? sizeAsJson);
    if (
      !this.#sizeLimit.allows({ ...this.#head(), type: 'gossip-ack', digests: [], states: [this.#membership.self] })
    ) {
      throw invalid(
        'maxMessageBytes',
        'large enough for a message with the state of this member',
        options.maxMessageBytes,
      );
    }
  }

  get id(): string {
    return this.#options.id;
  }

  get activity(): GossipActivity {
    return this.#activity;
  }

  /** 0 means healthy. The failure detection timeouts of this member are multiplied by 1 + localHealth. */
  get localHealth(): number {
    return this.#health.score;
  }

  /** The members that must not come back. Store them, and pass them to the next run as the option `forgotten`. */
  get forgotten(): readonly ForgottenMember[] {
    return this.#membership.forgotten;
  }

  get statistics(): GossipStatistics {
    return this.#counters.snapshot();
  }

  /** All members known, this one included, sorted by id in code unit order. */
  members(): readonly MemberView[] {
    const views = [...this.#membership.others.map(viewOf), this.#viewOfSelf()];
    return views.sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** Returns the view of one member, or undefined if the member is not in the table. */
  member(id: string): MemberView | undefined {
    if (id === this.id) return this.#viewOfSelf();
    const record = this.#membership.record(id);
    return record === undefined ? undefined : viewOf(record);
  }

  /** Returns the member's phi at `now` (see {@link PhiAccrualDetector}), or 0 for this member itself and for an unknown id. */
  phi(id: string, now: number): number {
    return this.#membership.record(id)?.liveness.phi(now) ?? 0;
  }

  /**
   * The latest time at which {@link tick} must be called; never more than a heartbeat interval away. Infinity when
   * silent.
   */
  get nextTickAt(): number {
    if (this.#activity === 'silent') return Number.POSITIVE_INFINITY;
    const { timeoutFactor } = this.#health;
    const earliest = (this.#isJudging ? this.#membership.others : []).reduce(
      (soonest, { liveness }) => Math.min(soonest, liveness.deadline(timeoutFactor)),
      this.#nextRoundAt,
    );
    return Math.max(0, earliest);
  }

  /** Replaces the option `seeds`, after members have moved, joined or left. @throws GossipError `INVALID_OPTION` */
  setSeeds(seeds: readonly string[]): void {
    this.#seeds = new Seeds(resolveOptions({ ...this.#options, seeds }).seeds, this.#membership);
  }

  /** Advances the time: judges silent members, and starts a round if one is due. */
  tick(now: number): GossipEffect[] {
    if (this.#activity === 'silent') return [];
    const passage = this.#clock.tick(now);
    if (passage.late) {
      this.#counters.lateTicks += 1;
      this.#health.noteTrouble();
    }
    this.#excusePause(passage);
    const effects = this.#isJudging ? this.#judgement.judge(this.#health.timeoutFactor, passage.now) : [];
    effects.push(...this.#membership.expireLeft(passage.now));
    if (passage.now >= this.#nextRoundAt) effects.push(...this.#startRound(passage.now));
    return effects;
  }

  /**
   * Processes a message from the member `from`; the transport must authenticate the sender. An invalid message is
   * refused as a whole: it is counted and gives a `refused` effect, but changes nothing and never throws.
   */
  receive(from: string, message: GossipMessage, now: number): GossipEffect[] {
    if (this.#activity === 'silent') return [];
    const passage = this.#clock.receive(now);
    this.#excusePause(passage);
    this.#counters.messagesReceived += 1;
    const validation = validateMessage(message, {
      clusterId: this.#options.clusterId,
      maxGenerationJump: this.#options.maxGenerationJump,
      versionOf: (id) => this.#membership.versionOf(id),
    });
    if (validation.outcome === 'refused') return [this.#refuse(from, validation)];
    const refusal = this.#refusalOfSender(from, validation.message);
    if (refusal !== null) return [this.#refuse(from, refusal)];
    this.#heedSuspects(from, validation.message.suspects);
    return this.#takeIn(from, validation.message, passage.now);
  }

  /** Sets this member's status, which spreads from the next round on. Does nothing once the member has left or is silent. */
  setStatus(status: Exclude<MemberStatus, 'left'>): void {
    if (!isMemberStatus(status) || (status as MemberStatus) === 'left') {
      throw new GossipError('INVALID_ARGUMENT', `status must be joining, normal or leaving, got ${String(status)}`);
    }
    if (this.#activity === 'gossiping' && status !== this.#membership.self.status) {
      this.#renewSelf({ status });
    }
  }

  /** Sets this member's address, which spreads from the next round on. Does nothing once the member has left or is silent. */
  setAddress(address: string): void {
    if (!isBoundedText(address, gossipLimits.addressBytes)) {
      throw new GossipError('INVALID_ARGUMENT', `address must be text of 1 to ${gossipLimits.addressBytes} bytes`);
    }
    if (this.#activity === 'gossiping' && address !== this.#membership.self.address) {
      this.#renewSelf({ address });
    }
  }

  /**
   * Leaves the cluster. The status becomes `left`, and is sent to a few members at once and for 2 + log2(members) more
   * rounds. Keep ticking until `leave-spread`. To come back, start with a higher generation.
   */
  leave(now: number): GossipEffect[] {
    if (this.#activity !== 'gossiping') return [];
    const passage = this.#clock.receive(now);
    this.#excusePause(passage);
    this.#activity = 'spreading-leave';
    this.#renewSelf({ status: 'left' });
    const reachable = this.#reachable().length;
    this.#leaveRoundsToGo = reachable === 0 ? 0 : 2 + Math.ceil(Math.log2(reachable + 1));
    return this.#spreadLeave();
  }

  /**
   * Removes a member that will not come back. Gossip about it is ignored from now on, up to `throughGeneration`
   * (default: the generation known here). Only this table changes, so call it on every member.
   * @throws GossipError `INVALID_ARGUMENT` for this member itself, or for an invalid id or generation
   */
  forget(id: string, throughGeneration?: number): GossipEffect[] {
    const generation = throughGeneration ?? 0;
    if (id === this.id || !isBoundedText(id, gossipLimits.idBytes)) {
      throw new GossipError('INVALID_ARGUMENT', 'the id to forget must be the id of another member');
    }
    if (!Number.isSafeInteger(generation) || generation < 0) {
      throw new GossipError(
        'INVALID_ARGUMENT',
        `throughGeneration must be an integer from 0 to 2^53 - 1, got ${generation}`,
      );
    }
    if (this.#activity === 'silent') return [];
    const known = this.#membership.record(id) ?? this.#membership.expired.get(id);
    if (throughGeneration === undefined && known === undefined) return [];
    return this.#membership.forget(id, generation);
  }

  #renewSelf(change: { readonly status?: MemberStatus; readonly address?: string } = {}): void {
    this.#membership.renewSelf(change);
    this.#renewedAt = this.#clock.now;
  }

  #viewOfSelf(): MemberView {
    const liveness = this.#membership.self.status === 'left' ? 'down' : 'alive';
    return { ...this.#membership.self, liveness, lastHeardAt: this.#renewedAt };
  }

  #excusePause({ pausedMs, now }: Passage): void {
    if (pausedMs === 0) return;
    this.#counters.pauses += 1;
    this.#health.noteTrouble();
    for (const { liveness } of this.#membership.others) liveness.excuse(pausedMs, now);
  }

  /** A leaving member does no failure detection, because it no longer asks other members for their states. */
  get #isJudging(): boolean {
    return this.#activity === 'gossiping';
  }

  #reachable(): MemberRecord[] {
    return this.#membership.others.filter(({ liveness }) => liveness.liveness !== 'down');
  }

  #startRound(now: number): GossipEffect[] {
    this.#closeRound();
    // A round that is overdue by more than an interval is skipped.
    const scheduled = this.#nextRoundAt + this.#options.heartbeatIntervalMs;
    this.#nextRoundAt = scheduled > now ? scheduled : now + this.#options.heartbeatIntervalMs;
    if (this.#activity === 'spreading-leave') return this.#spreadLeave();
    if (!this.holdsHeartbeat) this.#renewSelf();
    const effects = this.#membership.expireDown(now);
    const seeds = this.#seeds.candidates();
    const { peers, alive } = choosePeers(this.#membership.others, seeds, this.#options.fanout, this.#random);
    this.#asked = alive;
    const { expired } = this.#membership;
    const lost = expired.size === 0 ? undefined : chooseExpired(expired, this.#reachable().length, this.#random);
    for (const { id, address } of lost === undefined ? peers : [...peers, lost]) {
      effects.push(...this.#send(id, address, this.#newSyn(id)));
    }
    return effects;
  }

  #closeRound(): void {
    this.#counters.rounds += 1;
    if (this.#answers > 0) this.#health.closeRound('answered');
    else this.#health.closeRound(this.#asked >= 2 ? 'unanswered' : 'idle');
    this.#answers = 0;
    this.#asked = 0;
  }

  /** Pushes this member's state unasked, because a leaving member cannot wait for the others to ask. */
  #spreadLeave(): GossipEffect[] {
    if (this.#leaveRoundsToGo === 0) {
      this.#activity = 'silent';
      return [{ type: 'leave-spread' }];
    }
    this.#leaveRoundsToGo -= 1;
    const { self } = this.#membership;
    return sample(this.#random, this.#reachable(), this.#options.fanout).flatMap(({ state }) =>
      this.#send(state.id, state.address, { ...this.#head(), type: 'gossip-ack2', states: [self] }),
    );
  }

  #refusalOfSender(from: string, message: GossipMessage): Refusal | null {
    if (!isBoundedText(from, gossipLimits.idBytes)) return refused('malformed', 'from');
    if (from === this.id) return refused('own-id', 'from');
    if (!this.#membership.banned(from)) return null;
    const shown: readonly Digest[] = message.type === 'gossip-syn' ? message.digests : message.states;
    const generation = shown.find(({ id }) => id === from)?.generation ?? 0;
    return this.#membership.bars(from, generation) ? refused('forgotten-sender', 'from') : null;
  }

  #refuseUnknown(from: string, count: number): GossipEffect[] {
    return count === 0 ? [] : [this.#refuse(from, refused('table-full', `${count} unknown members`))];
  }

  /** Refusals are counted, so that a flood of them is visible. The effect quotes only a bounded part of the message. */
  #refuse(from: string, { reason, detail }: Refusal): GossipEffect {
    this.#counters.refusals[reason] += 1;
    return { type: 'refused', from: isBoundedText(from, gossipLimits.idBytes) ? from : '', reason, detail };
  }

  #heedSuspects(from: string, suspects: readonly string[]): void {
    if (this.#membership.record(from) === undefined) return;
    for (const id of suspects) {
      // A peer suspects this member, so the fault may be local.
      if (id === this.id) this.#health.noteTrouble();
      else if (id !== from) this.#judgement.confirm(id, from);
    }
  }

  #takeIn(from: string, message: GossipMessage, now: number): GossipEffect[] {
    switch (message.type) {
      case 'gossip-syn':
        return this.#answerSyn(from, message, now);
      case 'gossip-ack':
        return this.#answerAck(from, message, now);
      case 'gossip-ack2':
        return this.#mergeAll(from, message, now);
    }
  }

  #answerSyn(from: string, { digests, summary, suspects }: GossipSyn, now: number): GossipEffect[] {
    const own = digests.find(({ id }) => id === this.id);
    if (own !== undefined && isAhead(own, this.#membership.self)) return this.#surrender(own.generation);
    const address = this.#replyAddress(from, digests);
    const refusals = this.#refuseUnknown(from, countTurnedAway(this.#membership, digests));
    if (summary === undefined) {
      const answer = answerDigests(this.#membership, digests, this.#random);
      return [...this.#send(from, address, { ...this.#head(), type: 'gossip-ack', ...answer }), ...refusals];
    }
    const comparison = this.#summaries.compare(summary);
    // The sender's own heartbeat counts only in its ack2. Otherwise a member that sends but cannot receive would seem alive.
    const effects = this.#mergeAll(from, { states: comparison.newer.filter(({ id }) => id !== from), suspects }, now);
    if (this.#isSilenced()) return effects;
    const answer = answerSummary(this.#membership, digests, comparison, this.#random);
    const ours = this.#summaries.summarize(summary.length);
    const ack: GossipAck = { ...this.#head(), type: 'gossip-ack', ...answer, summary: ours };
    return [...effects, ...this.#send(from, address, ack), ...refusals];
  }

  #answerAck(from: string, message: GossipAck, now: number): GossipEffect[] {
    this.#answers += 1;
    const { digests, summary, suspects } = message;
    const effects = this.#mergeAll(from, message, now);
    if (this.#isSilenced()) return effects;
    const comparison = summary && this.#summaries.compare(summary);
    if (comparison !== undefined) effects.push(...this.#mergeAll(from, { states: comparison.newer, suspects }, now));
    if (this.#isSilenced()) return effects;
    const states = comparison
      ? statesAfterSummary(this.#membership, message, comparison, this.#random)
      : statesWanted(this.#membership, digests);
    if (states.length === 0) return effects;
    const address = this.#replyAddress(from, message.states);
    return [...effects, ...this.#send(from, address, { ...this.#head(), type: 'gossip-ack2', states })];
  }

  #mergeAll(from: string, { states, suspects }: Pick<GossipAck, 'states' | 'suspects'>, now: number): GossipEffect[] {
    const effects: GossipEffect[] = [];
    let turnedAway = 0;
    for (const state of states) {
      if (this.#membership.isLaterSelf(state)) return [...effects, ...this.#surrender(state.generation)];
      const news = this.#membership.merge(state, from, now, suspects.includes(state.id));
      this.#judgement.watch(state.id);
      if (news === undefined) turnedAway += 1;
      else effects.push(...news);
    }
    effects.push(...this.#refuseUnknown(from, turnedAway));
    return effects;
  }

  /** Goes silent, because another process has, or had, this member's id with a later state. Two processes must not share one id. */
  #surrender(seen: number): GossipEffect[] {
    this.#activity = 'silent';
    return [{ type: 'generation-conflict', seen }];
  }

  #isSilenced(): boolean {
    return this.#activity === 'silent';
  }

  #newSyn(to: string | null): GossipSyn {
    const head = this.#head();
    if (to !== null && this.#readsSummaries(to)) {
      const digests = [toDigest(this.id, this.#membership.self)];
      const syn: GossipSyn = { ...head, type: 'gossip-syn', digests, summary: this.#summaries.summarize() };
      // If the summary is too large, fall back to digests, because only digests can be split over several messages.
      if (this.#sizeLimit.allows({ ...syn, suspects: [] })) return syn;
    }
    return { ...head, type: 'gossip-syn', digests: digestsToShow(this.#membership, this.#random) };
  }

  #head(): { clusterId: string; suspects: string[] } {
    const ids = this.#judgement.accused();
    const { suspects: room } = gossipLimits;
    return {
      clusterId: this.#options.clusterId,
      // A message that is split keeps only its first suspects, so their order must be random.
      suspects: ids.length <= room && !this.#sizeLimit.isSet ? ids : sample(this.#random, ids, room),
    };
  }

  /**
   * Returns the known address of the sender, or null to reply on its connection. A sender that is not alive, or that reports
   * another generation, may have moved, and could never announce its new address if the replies went to the old one.
   */
  #replyAddress(to: string, shown: readonly Digest[]): string | null {
    const record = this.#membership.record(to);
    if (record?.liveness.liveness !== 'alive') return null;
    const { generation, address } = record.state;
    return shown.some((digest) => digest.id === to && digest.generation !== generation) ? null : address;
  }

  #send(to: string | null, address: string | null, whole: GossipMessage): GossipEffect[] {
    const { parts, omitted } = this.#sizeLimit.split(whole);
    this.#counters.messagesSent += parts.length;
    const effects = parts.map((message): GossipEffect => ({ type: 'send', to, address, message }));
    if (omitted > 0)
      effects.push(this.#refuse(this.id, refused('oversized', `${omitted} entries exceed maxMessageBytes`)));
    return effects;
  }
}
