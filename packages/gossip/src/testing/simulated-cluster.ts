/**
 * A cluster of real gossipers in one process, in virtual time. The same seed gives the same run, message by message. It
 * serves tests of gossip, and of code that is built on it.
 */
import type { GossipEffect } from '../api/gossip-effect.ts';
import type { GossiperOptions } from '../api/gossiper-options.ts';
import { Gossiper } from '../gossiper.ts';
import type { GossipMessage } from '../messages/gossip-message.ts';
import { EventQueue } from './event-queue.ts';
import { SeededRandom } from './seeded-random.ts';

/** The shape of a simulated cluster and the behaviour of its network. */
export interface SimulatedClusterOptions {
  readonly seed: number;
  /** The number of members. They are named m001, m002 and so on. */
  readonly members: number;
  /** How many of the first members serve as seeds. Default 1. */
  readonly seedMembers?: number;
  /** Probability that a message is lost. Default 0. */
  readonly loss?: number;
  /** The minimum and maximum delay of a message in milliseconds, drawn uniformly. Default 1 to 20. */
  readonly delayMs?: readonly [number, number];
  /** Milliseconds between two ticks of a member. Default 250. */
  readonly tickMs?: number;
  /** True for the members that get summaries in place of digests. Default: none. */
  readonly readsSummaries?: (id: string) => boolean;
  /** Options of every gossiper. */
  readonly gossip?: Partial<GossiperOptions>;
}

/** An event that a member reported to its driver. */
export interface ObservedEffect {
  readonly at: number;
  readonly observer: string;
  readonly effect: Exclude<GossipEffect, { readonly type: 'send' }>;
}

/** A message as it went over the network, whether or not it arrived. */
export interface SentMessage {
  readonly from: string;
  readonly to: string;
  readonly message: GossipMessage;
}

interface SimulatedMember {
  readonly id: string;
  /** The member's default address. `start` may give it another one. */
  readonly address: string;
  /** The address at which the member's latest process was started. Replies on a connection go there. */
  origin: string;
  generation: number;
  gossiper: Gossiper | null;
  paused: boolean;
  /** Messages that arrived during a pause. They are handled in order when it ends. */
  readonly waiting: (() => void)[];
}

export class SimulatedCluster {
  readonly #options: SimulatedClusterOptions;
  readonly #random: SeededRandom;
  readonly #queue = new EventQueue();
  readonly #members = new Map<string, SimulatedMember>();
  readonly #byAddress = new Map<string, SimulatedMember>();
  readonly #cuts = new Set<string>();
  readonly #seeds: readonly string[];
  /** All effects except `send`, in the order in which they occurred. */
  readonly observed: ObservedEffect[] = [];
  /** Called with each message that is sent. */
  onSend: (sent: SentMessage) => void = () => undefined;

  /** No member runs until it is started. */
  constructor(options: SimulatedClusterOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    for (let index = 1; index <= options.members; index += 1) {
      const id = `m${String(index).padStart(3, '0')}`;
      const address = `${id}.test:7000`;
      const member = { id, address, origin: address, generation: 0, gossiper: null, paused: false, waiting: [] };
      this.#members.set(id, member);
      this.#byAddress.set(member.address, member);
    }
    this.#seeds = [...this.#byAddress.keys()].slice(0, options.seedMembers ?? 1);
  }

  get now(): number {
    return this.#queue.now;
  }

  /** Ids of all members, running or not. */
  get ids(): readonly string[] {
    return [...this.#members.keys()];
  }

  /** The gossipers that are not crashed, paused or silent. */
  get running(): readonly Gossiper[] {
    return [...this.#members.values()].flatMap(({ gossiper, paused }) =>
      gossiper === null || paused || gossiper.activity !== 'gossiping' ? [] : [gossiper],
    );
  }

  /** The gossiper of a member that was started and not crashed. */
  gossiper(id: string): Gossiper {
    const { gossiper } = this.#member(id);
    if (gossiper === null) throw new Error(`member ${id} is not running`);
    return gossiper;
  }

  /**
   * Starts a member, or restarts it with the next generation. Its first tick comes within one heartbeat interval. If the member
   * gets a new `address`, messages to its former address are lost.
   */
  start(id: string, gossip: Partial<GossiperOptions> = {}): void {
    const member = this.#member(id);
    member.generation += 1;
    member.paused = false;
    const { address, generation } = member;
    const seeds = this.#seeds.filter((seed) => seed !== address);
    const random = new SeededRandom(Math.floor(this.#random.next() * 4_294_967_296));
    const base = { id, clusterId: 'simulated', address, generation, status: 'normal' as const, seeds };
    const { readsSummaries } = this.#options;
    const gossiper = new Gossiper({ random, readsSummaries }, { ...base, ...this.#options.gossip, ...gossip });
    member.gossiper = gossiper;
    member.origin = gossiper.member(gossiper.id)?.address ?? address;
    for (const [former, holder] of this.#byAddress) if (holder === member) this.#byAddress.delete(former);
    this.#byAddress.set(member.origin, member);
    this.#tickFrom(member, gossiper, this.now + this.#random.between(0, 1000));
  }

  startAll(): void {
    for (const id of this.#members.keys()) this.start(id);
  }

  /** Stops a member without notifying the others. */
  crash(id: string): void {
    const member = this.#member(id);
    member.gossiper = null;
    member.waiting.length = 0;
  }

  /** Freezes a member. It gets no ticks, and messages to it are queued. */
  pause(id: string): void {
    this.#member(id).paused = true;
  }

  /** Resumes a member. The queued messages arrive before its next tick. */
  resume(id: string): void {
    const member = this.#member(id);
    member.paused = false;
    for (const handle of member.waiting.splice(0)) handle();
  }

  leave(id: string): void {
    this.#carryOut(this.#member(id), this.gossiper(id).leave(this.now));
  }

  forget(observer: string, id: string): void {
    this.#carryOut(this.#member(observer), this.gossiper(observer).forget(id));
  }

  /** Drops all further messages from `from` to `to`. The other direction stays open. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  /** Restores all links that `cut` has blocked. */
  heal(): void {
    this.#cuts.clear();
  }

  /** Delivers a message, for instance one recorded earlier, as if `from` had sent it. */
  inject({ from, to, message }: SentMessage): void {
    const member = this.#member(to);
    const origin = this.#members.get(from)?.origin;
    if (member.gossiper !== null) this.#carryOut(member, member.gossiper.receive(from, message, this.now), origin);
  }

  runFor(ms: number): void {
    const until = this.now + ms;
    while (this.#queue.runNext(until));
  }

  /**
   * Runs until the condition holds, checking every `stepMs`. Returns the milliseconds that it took, or null after
   * `limitMs`.
   */
  runUntil(condition: () => boolean, limitMs: number, stepMs = 250): number | null {
    const start = this.now;
    while (!condition()) {
      if (this.now - start >= limitMs) return null;
      this.runFor(stepMs);
    }
    return this.now - start;
  }

  #member(id: string): SimulatedMember {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  }

  #tickFrom(member: SimulatedMember, gossiper: Gossiper, at: number): void {
    this.#queue.schedule(at, () => {
      if (member.gossiper !== gossiper || gossiper.activity === 'silent') return;
      if (!member.paused) this.#carryOut(member, gossiper.tick(this.now));
      this.#tickFrom(member, gossiper, this.now + (this.#options.tickMs ?? 250));
    });
  }

  /** A process listens at the address of its start, and at those that it has announced with `setAddress`. */
  #listenerAt(address: string): SimulatedMember | undefined {
    const listener =
      this.#byAddress.get(address) ??
      [...this.#members.values()].find(({ id, gossiper }) => gossiper?.member(id)?.address === address);
    if (listener !== undefined) this.#byAddress.set(address, listener);
    return listener;
  }

  /** @param origin the source address of the message that caused the effects */
  #carryOut(member: SimulatedMember, effects: readonly GossipEffect[], origin?: string): void {
    for (const effect of effects) {
      if (effect.type === 'send') {
        const address = effect.address ?? origin;
        if (address !== undefined) this.#transmit(member, address, effect.message);
      } else {
        this.observed.push({ at: this.now, observer: member.id, effect });
      }
    }
  }

  #transmit(from: SimulatedMember, address: string, message: GossipMessage): void {
    const to = this.#listenerAt(address);
    if (to === undefined) return;
    const { origin } = from;
    this.onSend({ from: from.id, to: to.id, message });
    const lost = this.#random.next() < (this.#options.loss ?? 0);
    const [min, max] = this.#options.delayMs ?? [1, 20];
    const arrivesAt = this.now + this.#random.between(min, max);
    if (lost || this.#cuts.has(`${from.id} ${to.id}`)) return;
    this.#queue.schedule(arrivesAt, () => {
      const handle = (): void => {
        if (to.gossiper === null || this.#byAddress.get(address) !== to) return;
        this.#carryOut(to, to.gossiper.receive(from.id, message, this.now), origin);
      };
      if (to.paused) to.waiting.push(handle);
      else handle();
    });
  }
}
