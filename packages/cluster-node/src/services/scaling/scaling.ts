/**
 * The autoscaler: decides how many members the cluster should have. Each member reports its load to the leader. The
 * leader applies the policy and stores the wanted number in the topology, so the tool that starts and stops members
 * sees a single number.
 */
import {
  features,
  type LoadTold,
  type Message,
  type MovingRange,
  type ScalingTold,
  type TopologyMember,
  type TopologyState,
} from '@kv/wire';
import { withoutWitnesses } from '@kv/wire/internal';
import type { HotSpot } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { StateOf } from '../../base/member-state.ts';
import { refusal } from '../../base/refusals.ts';
import type { MemberLoad, ScalingDecision, ScalingPorts, ScalingSituation } from '../../base/scaling-ports.ts';
import type { Handlers } from '../../cluster/calls/handler.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { TopologyChanger } from '../../cluster/consensus/topology-changer.ts';
import type { Health } from '../../cluster/health/health.ts';
import type { Service } from '../../cluster/service.ts';
import { spansCentres } from '../../cluster/topology/automatic-placement.ts';
import { placedCentresOf } from '../../cluster/topology/data-centres.ts';
import { dataCentreOf } from '../../cluster/topology/failure-domains.ts';
import { emptyElastic } from '../../cluster/topology/next-ring.ts';
import { isLeaving, maxMembers } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { LostMembers } from '../lost-members/lost-members.ts';
import { hasBlockedMoves, waitsForSpace } from '../room/blocked-moves.ts';
import type { Room } from '../room/room.ts';
import { LoadMeter, type LoadMeterParts } from './load-meter.ts';

interface ScalingParts extends LoadMeterParts, Uses<'faults' | 'log'> {
  readonly agree: TopologyChanger['agree'];
  readonly handshake: Pick<Handshake, 'knowsFeature'>;
  readonly health: Health;
  readonly leader: () => string | undefined;
  readonly lostMembers: LostMembers;
  readonly peers: PeerRequests;
  readonly room: Pick<Room, 'isLacking'>;
  readonly stateOf: StateOf;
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
  readonly decision?: Omit<Decided, 'hotSpot'>;
  /** The key or hash tag because of which more members would not help. Show it only to those who may list this key. */
  readonly hotSpot?: HotSpot;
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
const noShrinking = { rule: 'waits', because: 'replicas wait for disk space, so no node may leave' };

export class Scaling implements Service {
  readonly handlers: Handlers = {
    'load-told': { serve: (message, _, reply, { from }) => this.serve(from, message, reply) },
  };
  readonly #parts: ScalingParts;
  readonly #ports: ScalingPorts | undefined;
  readonly #meter: LoadMeter;
  /** The last load of each member. Only the leader has them. */
  readonly #loads = new Map<string, Timed<MemberLoad>>();
  #decision: Timed<Decided> | undefined;
  #nextAt = 0;
  /** The wanted number, and when it last changed. */
  #wanted: Timed<number> = { at: 0, value: 0 };
  /** The number of members at the last decision. */
  #members = 0;
  /** The members that were down when the wanted number was decided. Every member notes them, because it may become the leader. */
  #countedDown: readonly TopologyMember[] = [];
  #logged = '';
  #isAgreeing = false;

  /** @param ports undefined turns the autoscaler off */
  constructor(parts: ScalingParts, ports: ScalingPorts | undefined) {
    this.#parts = parts;
    this.#ports = ports;
    this.#meter = new LoadMeter(parts);
  }

  /** True if the cluster changes its size by itself. */
  get acts(): boolean {
    return this.#ports?.acts === true;
  }

  tick(): void {
    const { self, clock, topology, peers, leader, stateOf } = this.#parts;
    const now = clock.monotonicMs();
    if (this.#ports === undefined || now < this.#nextAt) return;
    this.#nextAt = now + everyMs;
    const load = this.#meter.measure(this.#ports.loop());
    const decider = leader();
    if (decider === self) {
      this.#loads.set(self, { at: now, value: load });
      // A new decision during an agreement would only revert the number that is being agreed on.
      if (!this.#isAgreeing) this.#decide(this.#ports, topology().state, now);
      return;
    }
    this.#loads.clear();
    const { state } = topology();
    if (!state.elastic?.wanted) this.#countedDown = downMembers(state, stateOf);
    if (decider === undefined) return;
    const answered = ({ type: _, ...value }: ScalingTold): void => {
      this.#decision = { at: clock.monotonicMs(), value };
    };
    const message = { type: 'load-told', ...load } as const;
    peers.ask({ to: decider, keyspaceId: 0, message, deadline: now + everyMs, answered, failed: () => undefined });
  }

  serve(from: string | undefined, { type: _, ...load }: LoadTold, reply: (message: Message) => void): void {
    const { self, clock, handshake, leader } = this.#parts;
    if (from === undefined || leader() !== self) return reply(refusal('NOT_READY', 'another node decides'));
    this.#loads.set(from, { at: clock.monotonicMs(), value: load });
    if (this.#decision === undefined) return reply(refusal('NOT_READY', 'this node has not decided anything yet'));
    const { dataCentres, ...told } = this.#decision.value;
    const places = dataCentres !== undefined && handshake.knowsFeature(from, features.release8) && { dataCentres };
    reply({ type: 'scaling-told', ...told, ...places });
  }

  status(): ScalingStatus {
    const { clock, topology, leader } = this.#parts;
    const { state } = topology();
    const members = countStaying(state);
    const decidedBy = topology().member(leader() ?? '')?.name;
    const { at = Number.NEGATIVE_INFINITY, value } = this.#decision ?? {};
    const undecided = { members, wanted: members, ...(decidedBy !== undefined && { decidedBy }) };
    if (value === undefined || clock.monotonicMs() - at >= keptMs) return undecided;
    const { hotSpot, ...decision } = value;
    // If the latest decision differs, the agreed number is about to be withdrawn.
    const wanted = decision.members === state.elastic?.wanted ? decision.members : members;
    return { ...undecided, wanted, decision, ...(hotSpot !== undefined && { hotSpot }) };
  }

  #decide({ policy, acts }: ScalingPorts, state: TopologyState, now: number): void {
    const { health, lostMembers, room, stateOf, topology } = this.#parts;
    const isBlocked = hasBlockedMoves(topology(), room);
    // The policy decides during a blocked leave. If it counted the leaving member, it would always want one more.
    const counted = state.members.filter(({ id }) => !(isBlocked && isLeaving(id, state)));
    const down = downMembers(state, stateOf).filter((member) => counted.includes(member));
    const loads = counted.flatMap((member) => {
      const report = this.#loads.get(member.id);
      const isMissing = report === undefined || now - report.at >= keptMs || down.includes(member);
      const overloaded = health.of(member.id)?.overloaded ? 1 : 0;
      return isMissing ? [] : [{ ...report.value, name: member.name, overloaded, dataCentre: dataCentreOf(member) }];
    });
    const copies = Math.max(1, ...state.keyspaces.map(({ replicas }) => replicas));
    const isComplete = loads.length + down.length === counted.length;
    const silent = isComplete ? undefined : 'some nodes have not told their load yet';
    const isExpected = down.length > 0 && lostMembers.status().maintenanceMs !== undefined;
    const maintained = isExpected ? `${down[0]?.name} is down during maintenance` : undefined;
    const waitingFor = maintained ?? reasonToWait(topology(), this.#parts) ?? silent;
    const hotSpot = hottestOf(loads);
    const hot = hotSpot && { hotSpot: { name: this.#nameOf(hotSpot), share: hotSpot.share } };
    const vacancies = maxMembers - state.members.length;
    const proposed = policy.decide({
      nowMs: now,
      loads,
      down: down.length,
      copies,
      vacancies,
      waitingFor,
      ...hot,
      ...centresIn(state, down),
    });
    const members = countStaying(state);
    const decision = isBlocked && proposed.members < members ? { ...noShrinking, members } : proposed;
    const { wanted } = state.elastic ?? emptyElastic;
    const last = this.#decision?.value;
    // Until a member starts to leave, a lower number stays wanted only while the policy confirms it.
    const isConfirmed = waitingFor !== undefined || decision.members === wanted;
    // A higher number has counted the members that were down. It is too high once one of them returns or is removed.
    const hasReturned = this.#countedDown.some(({ id }) => stateOf(id) === 'alive');
    const isOutdated = (hasReturned || members < this.#members) && wanted > members;
    this.#members = members;
    const isUnderWay = last !== undefined && last.members === wanted && isConfirmed && !isOutdated;
    if (!isUnderWay) this.#countedDown = down;
    // While the policy has to wait, it may have counted only some of the members.
    const latest = waitingFor === undefined ? decision : { ...decision, members };
    // Until a member starts to leave, the load may shift to the data centre that could spare it.
    const decided = isUnderWay && (waitingFor !== undefined || latest.dataCentres === undefined) ? last : latest;
    this.#decision = { at: now, value: { acts, ...decided, ...(decided.rule === 'hot' && hotSpot && { hotSpot }) } };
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

  /** The name of a key may be a secret, and everybody who may read the status or the log sees the reason of a decision. */
  #nameOf({ keyspaceId, partition, isTag }: HotSpot): string {
    const keyspace = this.#parts.topology().keyspaceById(keyspaceId)?.name ?? keyspaceId;
    return `one ${isTag ? 'hash tag' : 'key'} in partition ${partition} of keyspace ${keyspace}`;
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

/** A witness keeps its size. Members without a data centre are sized together, under the empty name. */
function centresIn(state: TopologyState, down: readonly TopologyMember[]): Pick<ScalingSituation, 'dataCentres'> {
  if (!spansCentres(state.members)) return {};
  const counts = state.keyspaces.flatMap((keyspace) => Object.entries(placedCentresOf(state, keyspace) ?? {}));
  const dataCentres = [...new Set(withoutWitnesses(state.members).map(dataCentreOf))].map((name) => ({
    name,
    copies: Math.max(1, ...counts.map(([centre, copies]) => (centre === name ? copies : 0))),
    down: down.filter((member) => dataCentreOf(member) === name).length,
  }));
  return { dataCentres };
}

/** Adds up the hot spots that the members have reported. The `share` of the result refers to all requests of the cluster. */
function hottestOf(loads: readonly MemberLoad[]): HotSpot | undefined {
  const operations = loads.reduce((sum, load) => sum + load.operations, 0);
  if (operations === 0) return undefined;
  const sums = new Map<string, HotSpot>();
  for (const { hotSpot, operations: own } of loads) {
    if (hotSpot === undefined) continue;
    const identity = `${hotSpot.keyspaceId} ${hotSpot.partition}`;
    const share = (sums.get(identity)?.share ?? 0) + (hotSpot.share * own) / operations;
    sums.set(identity, { ...hotSpot, share });
  }
  return [...sums.values()].sort((a, b) => b.share - a.share)[0];
}

/** A dead member is unheard after this one has restarted. So an unheard member counts as down if it owns partitions. */
function downMembers({ members, owners }: TopologyState, stateOf: StateOf): TopologyMember[] {
  return members.filter(({ id }, at) => stateOf(id) === 'down' || (stateOf(id) === 'unheard' && owners.includes(at)));
}

/**
 * Returns undefined if the cluster is stable. Whatever waits for disk space or for a member that is down may wait for
 * ever, and is no reason.
 */
function reasonToWait(topology: PlacedTopology, { room, stateOf }: ScalingParts): string | undefined {
  const { state } = topology;
  const { members, owners, voters, elastic = emptyElastic } = state;
  const down = downMembers(state, stateOf);
  const isDown = (member: string | undefined): boolean => down.some(({ id }) => id === member);
  if (2 * voters.filter(isDown).length >= voters.length) return 'a majority of the voters does not answer';
  const unsure = members.find(({ id }) => stateOf(id) !== 'alive' && !isDown(id));
  if (unsure !== undefined) return `${unsure.name} is ${stateOf(unsure.id) === 'suspect' ? 'silent' : 'yet to start'}`;
  const [leaver] = elastic.leaving;
  const canLeave = down.length === 0 && !hasBlockedMoves(topology, room);
  if (leaver !== undefined && canLeave) return `${members[leaver]?.name} leaves`;
  const ringMembers = new Set(owners);
  const newcomer = members.find((_, index) => !ringMembers.has(index) && !elastic.leaving.includes(index));
  if (newcomer !== undefined && down.length === 0) return `${newcomer.name} is about to get its part of the data`;
  const canMove = (range: MovingRange): boolean => {
    if (!elastic.paused && waitsForSpace(range, topology, room)) return false;
    const keyspace = topology.keyspaceById(range.keyspaceId);
    const { owners: present = [], step } = topology.moveOf(range) ?? {};
    const goal = keyspace === undefined ? [] : topology.targetOwners(keyspace, range.partition);
    const moves = (member: string): boolean => present.includes(member) !== goal.includes(member);
    const isResized = present.length > goal.length;
    return !down.some(
      ({ id }) => moves(id) || step?.from === id || step?.to === id || (isResized && goal.includes(id)),
    );
  };
  if (elastic.moving.some(canMove)) return elastic.paused ? 'the move of replicas is paused' : 'copies move';
  const staying = members.length - elastic.leaving.length;
  return elastic.wanted > staying ? `${elastic.wanted} nodes are wanted, and there are ${staying}` : undefined;
}
