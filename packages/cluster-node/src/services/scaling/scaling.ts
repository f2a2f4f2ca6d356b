/**
 * How many members there should be. Each tells its load to one of them, which decides and has all agree on a change: so one decides,
 * and whoever starts and stops members has one number to go by.
 */
import { features, type LoadTold, type Message, type ScalingTold, type TopologyState } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { RequestCounter } from '../../base/count-requests.ts';
import type { MemberState, StateOf } from '../../base/member-state.ts';
import { refusal } from '../../base/refusals.ts';
import type { MemberLoad, ScalingDecision, ScalingPorts } from '../../base/scaling-ports.ts';
import type { Handlers } from '../../cluster/calls/handler.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { TopologyChanger } from '../../cluster/consensus/topology-changer.ts';
import type { Service } from '../../cluster/service.ts';
import { emptyElastic } from '../../cluster/topology/next-ring.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

interface ScalingParts
  extends Uses<'clock' | 'counters' | 'diskSpace' | 'durations' | 'engine' | 'faults' | 'latencies' | 'log' | 'self'> {
  readonly agree: TopologyChanger['agree'];
  readonly handshake: Handshake;
  readonly leader: () => string | undefined;
  readonly peers: PeerRequests;
  readonly stateOf: StateOf;
  readonly topology: () => PlacedTopology;
}

/** What a member knows of it. */
export interface ScalingStatus {
  /** Without those that leave. */
  readonly members: number;
  /** How many there are to be. Whoever starts and stops members goes by this. */
  readonly wanted: number;
  /** Name of the member that decides. Absent: none that could is alive. */
  readonly decidedBy?: string;
  /** Absent: this member has not heard of any. */
  readonly decision?: Decided;
}

type Decided = Omit<ScalingTold, 'type'>;

interface Told<What> {
  readonly at: number;
  readonly what: What;
}

const everyMs = 1000;
/** What was told longer ago says nothing of now. */
const keptMs = 5000;
/** Members that are wanted and do not come, or go, for so long: it is decided anew. */
const patienceMs = 900_000;
const agreeWithinMs = 2000;

export class Scaling implements Service {
  readonly handlers: Handlers = {
    'load-told': { serve: (message, _, reply, { from }) => this.serve(from, message, reply) },
  };
  readonly #parts: ScalingParts;
  readonly #ports: ScalingPorts | undefined;
  /** How many requests clients had made when the load was measured last, and when that was. */
  #requests: Told<number>;
  /** By member, at the one that decides. */
  readonly #loads = new Map<string, Told<MemberLoad>>();
  #decision: Told<Decided> | undefined;
  #nextAt = 0;
  /** Since when the same number is wanted. */
  #wanted: Told<number> = { at: 0, what: 0 };
  #logged = '';
  #isAgreeing = false;

  /** @param ports absent: nobody decides */
  constructor(parts: ScalingParts, ports: ScalingPorts | undefined) {
    this.#parts = parts;
    this.#ports = ports;
    this.#requests = this.#countRequests();
  }

  tick(): void {
    const { self, clock, topology, peers, handshake, leader } = this.#parts;
    const now = clock.monotonicMs();
    if (this.#ports === undefined || now < this.#nextAt) return;
    this.#nextAt = now + everyMs;
    const load = this.#load(this.#ports);
    const decider = leader();
    if (decider === self) {
      this.#loads.set(self, { at: now, what: load });
      // Another number than the one that is being agreed on would only have that taken back.
      if (!this.#isAgreeing) this.#decide(this.#ports, topology().state, now);
      return;
    }
    this.#loads.clear();
    if (decider === undefined || !handshake.knowsFeature(decider, features.elastic, false)) return;
    const answered = ({ type: _, ...what }: ScalingTold): void => {
      this.#decision = { at: clock.monotonicMs(), what };
    };
    const message = { type: 'load-told', ...load } as const;
    peers.ask({ to: decider, keyspaceId: 0, message, deadline: now + everyMs, answered, failed: () => undefined });
  }

  serve(from: string | undefined, { type: _, ...load }: LoadTold, reply: (message: Message) => void): void {
    const { self, clock, leader } = this.#parts;
    if (from === undefined || leader() !== self) return reply(refusal('NOT_READY', 'another member decides'));
    this.#loads.set(from, { at: clock.monotonicMs(), what: load });
    if (this.#decision === undefined) reply(refusal('NOT_READY', 'this member has not decided anything yet'));
    else reply({ type: 'scaling-told', ...this.#decision.what });
  }

  status(): ScalingStatus {
    const { clock, topology, leader } = this.#parts;
    const { state } = topology();
    const members = countStaying(state);
    const decidedBy = topology().member(leader() ?? '')?.name;
    const { at = Number.NEGATIVE_INFINITY, what } = this.#decision ?? {};
    const decision = clock.monotonicMs() - at < keptMs ? what : undefined;
    return {
      members,
      // If the latest decision is another one, the agreed number is about to be taken back.
      wanted: decision !== undefined && decision.members === state.elastic?.wanted ? decision.members : members,
      ...(decidedBy !== undefined && { decidedBy }),
      ...(decision !== undefined && { decision }),
    };
  }

  /** The load of this member since the last call. */
  #load({ loop }: ScalingPorts): MemberLoad {
    const { self, engine, diskSpace, latencies, topology } = this.#parts;
    const { at, what } = this.#requests;
    this.#requests = this.#countRequests();
    const done = this.#requests.what - what;
    const { runBytes, valueBytes, segmentBytes } = engine.stats();
    const own = runBytes + valueBytes + segmentBytes;
    const others = topology().state.members.filter(({ id }) => id !== self);
    const known = others.flatMap(({ id }) => latencies.percentileMs(id) ?? []).sort((a, b) => a - b);
    return {
      operations: (done * 1000) / Math.max(1, this.#requests.at - at),
      loop: loop(),
      // Of the room that it could have: what other programs keep there is not its own, and no further member would make it less.
      disk: diskSpace === undefined ? 0 : own / Math.max(1, own + diskSpace().free),
      // The median over the others: that one of them is slow is no sign of too much load.
      latencyMs: done === 0 ? 0 : (known[Math.floor(known.length / 2)] ?? 0),
    };
  }

  #countRequests(): Told<number> {
    const { clock, counters, durations } = this.#parts;
    const names = Object.keys(durations) as RequestCounter[];
    return { at: clock.monotonicMs(), what: names.reduce((sum, name) => sum + counters[name], 0) };
  }

  #decide({ policy, acts }: ScalingPorts, state: TopologyState, now: number): void {
    const loads = state.members.flatMap(({ id }) => {
      const told = this.#loads.get(id);
      return told === undefined || now - told.at >= keptMs ? [] : [told.what];
    });
    const copies = Math.max(1, ...state.keyspaces.map(({ replicas }) => replicas));
    const silent = loads.length < state.members.length ? 'some members have not told their load yet' : undefined;
    const waitingFor = this.#unrest(state) ?? silent;
    const decision = policy.decide({ nowMs: now, loads, copies, waitingFor });
    const members = countStaying(state);
    const { wanted } = state.elastic ?? emptyElastic;
    const last = this.#decision?.what;
    // As long as nobody leaves, fewer members are wanted only while the policy says so.
    const isConfirmed = waitingFor !== undefined || decision.members === wanted;
    const isUnderWay = last !== undefined && last.members === wanted && isConfirmed;
    // Of members that it is to wait for, it may have counted only some.
    const decided = isUnderWay ? last : waitingFor === undefined ? decision : { ...decision, members };
    this.#decision = { at: now, what: { acts, ...decided } };
    this.#tell(decided, members, acts);
    if (wanted !== this.#wanted.what) this.#wanted = { at: now, what: wanted };
    // What is wanted is taken back if the member that decided on it has restarted, or if members no longer act on decisions.
    const isFollowed = acts && (wanted === 0 || isUnderWay);
    const isTooLate = isFollowed && ![0, members].includes(wanted) && now - this.#wanted.at >= patienceMs;
    // This is found every second until the members have agreed that the number is no longer wanted.
    if (isTooLate) this.#parts.faults.report('autoscaler-not-followed', { members, wanted });
    // A number is wanted until there are so many members: after that, people may add and remove some as they like.
    const next = isFollowed && !isTooLate && decided.members !== members ? decided.members : 0;
    if (next !== wanted) this.#want(state, next);
  }

  /** Why it is no time to judge, or to change anything. */
  #unrest({ members, owners, elastic = emptyElastic }: TopologyState): string | undefined {
    const { stateOf } = this.#parts;
    const away = members.find(({ id }) => stateOf(id) !== 'alive');
    if (away !== undefined) return `${away.name} is ${stateNames[stateOf(away.id)]}`;
    const [leaver] = elastic.leaving;
    if (leaver !== undefined) return `${members[leaver]?.name} leaves`;
    const having = new Set(owners);
    const newcomer = members.find((_, index) => !having.has(index));
    if (newcomer !== undefined) return `${newcomer.name} is about to get its part of the data`;
    if (elastic.moving.length > 0) return elastic.paused ? 'the move of copies is paused' : 'copies move';
    if (elastic.wanted <= members.length) return undefined;
    return `${elastic.wanted} members are wanted, and there are ${members.length}`;
  }

  #tell({ members: wanted, rule, because }: ScalingDecision, members: number, acts: boolean): void {
    const change = wanted === members ? '' : `${members} ${wanted}`;
    if (change !== '' && change !== this.#logged) {
      this.#parts.log.info('autoscaler-decided', { members, wanted, rule, because, acts });
    }
    this.#logged = change;
  }

  #want({ epoch }: TopologyState, wanted: number): void {
    const next = (current: TopologyState): TopologyState => {
      // It was decided for other members.
      if (current.epoch !== epoch) return current;
      return { ...current, epoch: epoch + 1, elastic: { ...(current.elastic ?? emptyElastic), wanted } };
    };
    this.#isAgreeing = true;
    this.#parts.agree(next, agreeWithinMs, () => (this.#isAgreeing = false));
  }
}

function countStaying({ members, elastic = emptyElastic }: TopologyState): number {
  return members.length - elastic.leaving.length;
}

const stateNames: Readonly<Record<MemberState, string>> = {
  alive: 'alive',
  suspect: 'silent',
  down: 'down',
  unheard: 'yet to start',
};
