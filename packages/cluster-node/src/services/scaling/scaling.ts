/**
 * The autoscaler: decides how many members the cluster should have. Each member reports its load to the leader. The
 * leader applies the policy and stores the wanted number in the topology, so the tool that starts and stops members
 * sees a single number.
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

/** The autoscaler's state, as one member knows it. */
export interface ScalingStatus {
  /** The number of members, without those that are leaving. */
  readonly members: number;
  /** The number of members that there should be. The tool that starts and stops members follows it. */
  readonly wanted: number;
  /** The name of the deciding member. Absent if no voter is alive. */
  readonly decidedBy?: string;
  /** Absent if this member knows of no recent decision. */
  readonly decision?: Decided;
}

type Decided = Omit<ScalingTold, 'type'>;

interface Timed<Value> {
  readonly at: number;
  readonly value: Value;
}

const everyMs = 1000;
/** Loads and decisions that are older than this are ignored. */
const keptMs = 5000;
/** If the wanted number is not reached within this time, the leader decides again. */
const wantedTimeoutMs = 900_000;
const agreeWithinMs = 2000;

export class Scaling implements Service {
  readonly handlers: Handlers = {
    'load-told': { serve: (message, _, reply, { from }) => this.serve(from, message, reply) },
  };
  readonly #parts: ScalingParts;
  readonly #ports: ScalingPorts | undefined;
  /** The count of clients' requests at the last measurement of the load. */
  #requests: Timed<number>;
  /** The last load of each member. Only the leader has them. */
  readonly #loads = new Map<string, Timed<MemberLoad>>();
  #decision: Timed<Decided> | undefined;
  #nextAt = 0;
  /** The wanted number, and when it last changed. */
  #wanted: Timed<number> = { at: 0, value: 0 };
  #logged = '';
  #isAgreeing = false;

  /** @param ports undefined turns the autoscaler off */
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
      this.#loads.set(self, { at: now, value: load });
      // A new decision during an agreement would only revert the number that is being agreed on.
      if (!this.#isAgreeing) this.#decide(this.#ports, topology().state, now);
      return;
    }
    this.#loads.clear();
    if (decider === undefined || !handshake.knowsFeature(decider, features.elastic, false)) return;
    const answered = ({ type: _, ...value }: ScalingTold): void => {
      this.#decision = { at: clock.monotonicMs(), value };
    };
    const message = { type: 'load-told', ...load } as const;
    peers.ask({ to: decider, keyspaceId: 0, message, deadline: now + everyMs, answered, failed: () => undefined });
  }

  serve(from: string | undefined, { type: _, ...load }: LoadTold, reply: (message: Message) => void): void {
    const { self, clock, leader } = this.#parts;
    if (from === undefined || leader() !== self) return reply(refusal('NOT_READY', 'another member decides'));
    this.#loads.set(from, { at: clock.monotonicMs(), value: load });
    if (this.#decision === undefined) reply(refusal('NOT_READY', 'this member has not decided anything yet'));
    else reply({ type: 'scaling-told', ...this.#decision.value });
  }

  status(): ScalingStatus {
    const { clock, topology, leader } = this.#parts;
    const { state } = topology();
    const members = countStaying(state);
    const decidedBy = topology().member(leader() ?? '')?.name;
    const { at = Number.NEGATIVE_INFINITY, value } = this.#decision ?? {};
    const decision = clock.monotonicMs() - at < keptMs ? value : undefined;
    return {
      members,
      // If the latest decision differs, the agreed number is about to be withdrawn.
      wanted: decision !== undefined && decision.members === state.elastic?.wanted ? decision.members : members,
      ...(decidedBy !== undefined && { decidedBy }),
      ...(decision !== undefined && { decision }),
    };
  }

  /** The load of this member since the last call. */
  #load({ loop }: ScalingPorts): MemberLoad {
    const { self, engine, diskSpace, latencies, topology } = this.#parts;
    const { at, value } = this.#requests;
    this.#requests = this.#countRequests();
    const done = this.#requests.value - value;
    const { runBytes, valueBytes, segmentBytes } = engine.stats();
    const own = runBytes + valueBytes + segmentBytes;
    const others = topology().state.members.filter(({ id }) => id !== self);
    const known = others.flatMap(({ id }) => latencies.percentileMs(id) ?? []).sort((a, b) => a - b);
    return {
      operations: (done * 1000) / Math.max(1, this.#requests.at - at),
      loop: loop(),
      // Only the space that this member could use counts: more members would not shrink the files of other programs.
      disk: diskSpace === undefined ? 0 : own / Math.max(1, own + diskSpace().free),
      // The median over the other members: one slow member is no sign of overload.
      latencyMs: done === 0 ? 0 : (known[Math.floor(known.length / 2)] ?? 0),
    };
  }

  #countRequests(): Timed<number> {
    const { clock, counters, durations } = this.#parts;
    const names = Object.keys(durations) as RequestCounter[];
    return { at: clock.monotonicMs(), value: names.reduce((sum, name) => sum + counters[name], 0) };
  }

  #decide({ policy, acts }: ScalingPorts, state: TopologyState, now: number): void {
    const loads = state.members.flatMap(({ id }) => {
      const report = this.#loads.get(id);
      return report === undefined || now - report.at >= keptMs ? [] : [report.value];
    });
    const copies = Math.max(1, ...state.keyspaces.map(({ replicas }) => replicas));
    const silent = loads.length < state.members.length ? 'some members have not told their load yet' : undefined;
    const waitingFor = this.#reasonToWait(state) ?? silent;
    const decision = policy.decide({ nowMs: now, loads, copies, waitingFor });
    const members = countStaying(state);
    const { wanted } = state.elastic ?? emptyElastic;
    const last = this.#decision?.value;
    // Until a member starts to leave, a lower number stays wanted only while the policy confirms it.
    const isConfirmed = waitingFor !== undefined || decision.members === wanted;
    const isUnderWay = last !== undefined && last.members === wanted && isConfirmed;
    // While the policy has to wait, it may have counted only some of the members.
    const decided = isUnderWay ? last : waitingFor === undefined ? decision : { ...decision, members };
    this.#decision = { at: now, value: { acts, ...decided } };
    this.#logDecision(decided, members, acts);
    if (wanted !== this.#wanted.value) this.#wanted = { at: now, value: wanted };
    // The wanted number is withdrawn if the member that decided on it has restarted, or if members no longer act on
    // decisions.
    const isFollowed = acts && (wanted === 0 || isUnderWay);
    const isTooLate = isFollowed && ![0, members].includes(wanted) && now - this.#wanted.at >= wantedTimeoutMs;
    // This recurs every second until the members have agreed that the number is no longer wanted.
    if (isTooLate) this.#parts.faults.report('autoscaler-not-followed', { members, wanted });
    // A number is wanted only until it is reached. After that, operators may add and remove members freely.
    const next = isFollowed && !isTooLate && decided.members !== members ? decided.members : 0;
    if (next !== wanted) this.#want(state, next);
  }

  /** Returns the reason why the policy must wait, or undefined if the cluster is stable. */
  #reasonToWait({ members, owners, elastic = emptyElastic }: TopologyState): string | undefined {
    const { stateOf } = this.#parts;
    const away = members.find(({ id }) => stateOf(id) !== 'alive');
    if (away !== undefined) return `${away.name} is ${stateNames[stateOf(away.id)]}`;
    const [leaver] = elastic.leaving;
    if (leaver !== undefined) return `${members[leaver]?.name} leaves`;
    const ringMembers = new Set(owners);
    const newcomer = members.find((_, index) => !ringMembers.has(index));
    if (newcomer !== undefined) return `${newcomer.name} is about to get its part of the data`;
    if (elastic.moving.length > 0) return elastic.paused ? 'the move of copies is paused' : 'copies move';
    if (elastic.wanted <= members.length) return undefined;
    return `${elastic.wanted} members are wanted, and there are ${members.length}`;
  }

  #logDecision({ members: wanted, rule, because }: ScalingDecision, members: number, acts: boolean): void {
    const change = wanted === members ? '' : `${members} ${wanted}`;
    if (change !== '' && change !== this.#logged) {
      this.#parts.log.info('autoscaler-decided', { members, wanted, rule, because, acts });
    }
    this.#logged = change;
  }

  #want({ epoch }: TopologyState, wanted: number): void {
    const next = (current: TopologyState): TopologyState => {
      // The decision was made for an older topology.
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
