/**
 * The parts of a member, each under the same name wherever it is used. A class names those that it uses by {@link Uses}.
 *
 * They are made in the order in which they stand here. So the constructor of a part can read only those above it, and a copy that it makes
 * of them has no others later either; its methods can read all.
 */
import type { Codec, StorageEngine } from '@kv/lsm-storage/core';
import { HedgeBudget, type HybridLogicalClock, LatencyTracker } from '@kv/quorum';
import { Alarm, type Identity } from '@kv/wire';
import { AccessControl } from './access/access-control.ts';
import { StorageCopies } from './backup/storage-copies.ts';
import { BallotCeiling } from './clock/ballot-ceiling.ts';
import { BallotSource } from './clock/ballot-source.ts';
import { MemberClocks } from './clock/member-clocks.ts';
import { readCeiling, type StampSource } from './clock/stamp-source.ts';
import { Coordinator } from './coordinator/coordinator.ts';
import { StrongCoordinator } from './coordinator/strong/strong-coordinator.ts';
import { createDurations, type Durations } from './count-requests.ts';
import { type Counters, createCounters } from './counters.ts';
import { Handshake } from './handshake.ts';
import type { Losses } from './healing/losses.ts';
import { HintReplayer } from './hints/hint-replayer.ts';
import type { HintStore } from './hints/hint-store.ts';
import { DirtyRanges, openHints } from './hints/hinted-handoff.ts';
import { AddressBook } from './membership/address-book.ts';
import { MemberLives } from './membership/member-lives.ts';
import { Membership, type MemberState } from './membership/membership.ts';
import { Courtesy } from './moving/courtesy.ts';
import { Moving } from './moving/moving.ts';
import type { Standing } from './moving/standing.ts';
import type { Takings } from './moving/takings.ts';
import { namedLog } from './named-log.ts';
import type { NodeParts } from './open-parts.ts';
import type { ClusterNodeOptions } from './options.ts';
import { PeerRequests } from './peer-requests.ts';
import type { Clock, ClusterNodePorts, Log, Random, Timers, Transport } from './ports.ts';
import { Deletions } from './purge/deletions.ts';
import { PurgeServer } from './purge/purge-round.ts';
import { Purger } from './purge/purger.ts';
import type { Watermarks } from './purge/watermarks.ts';
import { RecurringFaults } from './recurring-faults.ts';
import { RangeTrees } from './repair/range-trees.ts';
import { RecordCopy } from './repair/record-copy.ts';
import { Repairer } from './repair/repairer.ts';
import type { AcceptorStore } from './replica/acceptor-store.ts';
import { Replica } from './replica/replica.ts';
import { Scaling } from './scaling/scaling.ts';
import { Scanner } from './scan/page-scan.ts';
import { MemberServer } from './serving/member-server.ts';
import { StorageFailures } from './storage-failures.ts';
import { type AllStrategies, defaultStrategies, type Strategies } from './strategies.ts';
import { TimeSlices } from './time-slices.ts';
import type { PlacedTopology } from './topology/places.ts';
import { TopologyAcceptor } from './topology/topology-acceptor.ts';
import { TopologyChanger } from './topology/topology-changer.ts';
import { TopologyFollower } from './topology/topology-follower.ts';
import { TopologyStore } from './topology/topology-store.ts';

/** What a member is made from. */
export interface Given {
  readonly ports: ClusterNodePorts;
  readonly opened: NodeParts;
  readonly strategies: Strategies;
  /** False until this member has made sure that it may serve. */
  readonly ready: () => boolean;
  /** Stops this member before the port of that name is called. */
  readonly fatal: (error: unknown) => void;
}

/** The fields of a class are set before the body of its constructor runs: so what the parts are made from comes from a class above. */
abstract class Basis {
  protected readonly given: Given;

  constructor(given: Given) {
    this.given = given;
  }
}

export class Parts extends Basis {
  readonly ready: () => boolean = this.given.ready;
  readonly fatal: (error: unknown) => void = this.given.fatal;
  readonly strategies: AllStrategies = { ...defaultStrategies, ...this.given.strategies };
  /** The member's own, which may be wrong. See {@link corrected}. */
  readonly clock: Clock = this.given.ports.clock;
  readonly timers: Timers = this.given.ports.timers;
  /** For all work that takes long. */
  readonly slices: TimeSlices = new TimeSlices(this);
  readonly random: Random = this.given.ports.random;
  readonly transport: Transport = this.given.ports.transport;
  readonly framePool?: ClusterNodePorts['framePool'] | undefined = this.given.ports.framePool;
  readonly codec: Codec = this.given.ports.codec;
  readonly diskSpace?: ClusterNodePorts['diskSpace'] | undefined = this.given.ports.diskSpace;
  readonly tracer?: ClusterNodePorts['tracer'] = this.given.ports.tracer;
  readonly options: ClusterNodeOptions = this.given.opened.options;
  readonly identity: Identity = this.given.opened.identity;
  /** Id of this member. */
  readonly self: string = this.identity.nodeId;
  /** In whose name this member gives dots to writes beside others. */
  readonly dotActor: string = this.given.opened.dotActor;
  readonly engine: StorageEngine = this.strategies.engine(this.given.opened.engine);
  /** The one that this member goes by at the moment. */
  readonly topology = (): PlacedTopology => this.store.current;
  /** Tells members by their names in place of their ids. */
  readonly log: Log = namedLog(this.given.ports.log, (member) => this.topology().member(member)?.name ?? member);
  readonly counters: Counters = createCounters();
  readonly durations: Durations = createDurations();
  readonly faults: RecurringFaults = new RecurringFaults(this);
  readonly handshake: Handshake = new Handshake(this.identity, this.codec, this.given.opened.founding);
  readonly alarm: Alarm = new Alarm(this);
  /** Of all members, as reads find them. */
  readonly latencies: LatencyTracker = new LatencyTracker();
  readonly hedges: HedgeBudget = new HedgeBudget(this.options.standInShare);
  readonly copies: StorageCopies = new StorageCopies(this);
  readonly failures: StorageFailures = new StorageFailures(this);
  readonly deletions: Deletions = new Deletions();
  readonly hlc: HybridLogicalClock = this.strategies.clock(readCeiling(this.engine));
  readonly clocks: MemberClocks = new MemberClocks(this);
  readonly stamps: StampSource = this.clocks.stamps;
  /** {@link clock}, set right by the clocks of the other members. */
  readonly corrected: Clock = this.clocks.corrected;
  /** Milliseconds since 1970, what the deadlines of values are held against: once for each request. */
  readonly deadlineClock = (): number => this.corrected.wallMs();
  /** What is believed of a member at this moment. */
  readonly stateOf = (member: string): MemberState => this.membership.stateOf(member);
  /** Drives the moves, and decides how many members there should be: the first voter that this member believes alive. */
  readonly leader = (): string | undefined => this.topology().state.voters.find((id) => this.stateOf(id) === 'alive');
  readonly peers: PeerRequests = new PeerRequests(this);
  readonly standing: Standing = this.strategies.standing(this.engine, this.self, this.topology);
  readonly takings: Takings = this.standing.takings;
  readonly store: TopologyStore = new TopologyStore(this, this.given.opened.topology);
  readonly follower: TopologyFollower = new TopologyFollower(this);
  readonly voter: TopologyAcceptor = new TopologyAcceptor(this);
  readonly changer: TopologyChanger = new TopologyChanger(this);
  readonly agree: TopologyChanger['agree'] = this.changer.agree;
  readonly watermarks: Watermarks = this.strategies.watermarks(this);
  readonly losses: Losses = this.strategies.losses(this.engine);
  readonly ceiling: BallotCeiling = new BallotCeiling(this);
  readonly trees: RangeTrees = new RangeTrees(this, this.given.opened.savedTrees.splice(0));
  readonly replica: Replica = new Replica(this);
  readonly lives: MemberLives = new MemberLives(this);
  readonly addresses: AddressBook = new AddressBook(this, this.given.opened.addresses);
  readonly membership: Membership = new Membership(this);
  readonly acceptors: AcceptorStore = this.strategies.acceptorStore(this);
  readonly ballots: BallotSource = new BallotSource(this);
  readonly strong: StrongCoordinator = new StrongCoordinator(this);
  readonly records: RecordCopy = new RecordCopy(this);
  readonly repairer: Repairer = new Repairer(this);
  readonly dirtyRanges: DirtyRanges = new DirtyRanges(this);
  readonly hints: HintStore = openHints(this);
  readonly replayer: HintReplayer = new HintReplayer(this);
  readonly purges: PurgeServer = new PurgeServer(this);
  readonly purger: Purger = new Purger(this);
  readonly access: AccessControl = new AccessControl(this);
  readonly coordinator: Coordinator = new Coordinator(this);
  readonly scanner: Scanner = new Scanner(this);
  /** One for all ranges that this member takes over. */
  readonly courtesy: Courtesy = new Courtesy(this);
  readonly moving: Moving = new Moving(this);
  readonly scaling: Scaling = new Scaling(this, this.given.ports.autoscaler);
  readonly server: MemberServer = new MemberServer(this);
}

export type Uses<Names extends keyof Parts> = Pick<Parts, Names>;
