/**
 * One run. The cluster starts, and clients work while faults are injected. Then the faults end, every key is read at R
 * = N, the nodes shut down, and their disks are inspected.
 */
import { Bank, drawBankKeyspace } from '../bank/bank.ts';
import { type Availability, availabilityOf, checkAvailability } from '../checkers/availability.ts';
import { checkContexts, checkDisks } from '../checkers/check-disks.ts';
import { RealClient } from '../cluster/real-client.ts';
import type { ScanClient } from '../cluster/scan-client.ts';
import { drawRacks } from '../cluster/racks.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { readStoredCopies } from '../cluster/stored-copies.ts';
import type { KeyspaceHistory, StoredCopy, Violation } from '../history/history.ts';
import { configOf, keysOf, type KeyspaceOptions } from '../options/keyspace-options.ts';
import { needsLeaps, purgesTombstones } from '../options/purge-options.ts';
import { loseNodes, withAbsentWatcher } from './lost-nodes.ts';
import { WatchWitness } from '../watches/watch-witness.ts';
import { Watchers } from '../watches/watchers.ts';
import { totalPowerLoss } from '../world/disk/crash.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { WallClock } from '../world/kernel/wall-clock.ts';
import { World } from '../world/world.ts';
import { Administrator } from './administrator.ts';
import { drawKills } from './ambushes.ts';
import { BelievedClocks } from './believed-clocks.ts';
import { drawFaultPlan, type FaultEpisode, type PlannedKind } from './fault-plan.ts';
import { FinalReads } from './final-reads.ts';
import { drawFocus, type Focus, withFocus } from './focus.ts';
import { joinCentres } from './join-centres.ts';
import { sendLateRequest } from './late-requests.ts';
import { limits } from './limits.ts';
import { drawLockKeyspace, Lockers } from './lockers.ts';
import { type Client, makeClients, makeScanners } from './make-clients.ts';
import { MembershipChanges, type Risks } from './membership-changes.ts';
import { Nemesis } from './nemesis.ts';
import { drawCopies } from './one-copy.ts';
import { calmed, type ScenarioOptions, toleratesLoss, watched, withAbsentSince, withShortContexts } from './options.ts';
import {
  bankShareOf,
  hasShortContexts,
  lostNodesShareOf,
  type PlantedBug,
  sdkOf,
  sharingShareOf,
  splitShareOf,
} from './planted-bug.ts';
import { Probes } from './probes.ts';
import { Recorder } from './recorder.ts';
import { RackNamings } from './rack-namings.ts';
import { Renames } from './renames.ts';
import { Repairs } from './repairs.ts';
import { type ScenarioName, scenarios } from './scenarios.ts';
import { drawAbsences, drawSplits, withSplits } from './split-plan.ts';
import { Splits } from './splits.ts';
import { awaitWithin, runUntil } from './waits.ts';
import { Witnesses } from './witnesses.ts';
import { Workload } from './workload.ts';
import { drawUncorrectedRestarts, drawWrongClocks, withWrongClocks } from './wrong-clocks.ts';

export interface SeedSettings {
  readonly scenario: ScenarioName;
  readonly seed: number;
  /** Kinds of faults to leave out. Everything else stays the same. */
  readonly without?: ReadonlySet<PlannedKind> | undefined;
  /** A bug to plant into every node. */
  readonly bug?: PlantedBug | undefined;
  /** Gives the nodes processors that are this many times slower than real ones. */
  readonly slowdown?: number | undefined;
  /** The number of joins and departures in `years`. It is rounded up to a multiple of 40. Default: 200. */
  readonly changes?: number | undefined;
  /** Ends the run soon after the first violation that can be detected while it runs. The other checks are then left out. */
  readonly stopsEarly?: boolean | undefined;
  /** Receives every line of the trace. */
  readonly onTrace?: ((line: string) => void) | undefined;
}

/** The time allowed for pending messages to arrive after the faults, and for repairs to arrive after the final reads. */
const settleMs = 8000;

export class Simulation {
  readonly world: World;
  readonly options: ScenarioOptions;
  readonly focus: Focus | undefined;
  /** True if members join and leave. */
  readonly copiesMove: boolean;
  readonly hasRenames: boolean;
  readonly splits: Splits;
  readonly rackNamings: RackNamings | undefined;
  readonly plan: readonly FaultEpisode[];
  readonly recorder: Recorder;
  readonly bank: Bank | undefined;
  readonly #settings: SeedSettings;
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #believed: BelievedClocks;
  readonly #clients: readonly Client[];
  readonly #scanners: readonly ScanClient[];
  readonly #lockers: Lockers | undefined;
  readonly #renames: Renames | undefined;
  readonly #losesNodes: boolean;
  readonly #watchers: Watchers | undefined;
  readonly #witnesses: Witnesses;
  readonly #administrator: Administrator;
  /** Set only in seeds in which members join and leave. */
  readonly #membership: MembershipChanges | undefined;
  readonly #risks: Risks;
  readonly #probes: Probes | undefined;
  readonly #violations: Violation[] = [];
  /** See `checkDisks`. */
  #purgedUpTo = 0;
  /** See `checkContexts`. */
  #trimmedUpTo = 0;

  constructor(settings: SeedSettings) {
    const { scenario, seed, without, bug, onTrace } = settings;
    const random = new SeededRandom(`${seed}/scenario`);
    const { faults, moving = 0, hasFocus = false, hasSilentMember = false } = scenarios[scenario];
    // Watchers would only slow down the search for a planted bug that does not need them.
    const mayWatch = bug === undefined || bug.within === 'watch' || bug.within === 'strong-watch';
    const isWatched = mayWatch && random.fork('watched').chance(scenarios[scenario].watched ?? 0);
    const witness = isWatched ? new WatchWitness(random.fork('shared-positions').chance(0.5)) : undefined;
    const hasRareUses = (bug === undefined || bug.within === 'mixed') && scenarios[scenario].hasRareUses === true;
    const split = withSplits(drawCopies(random, scenario, bug), random, splitShareOf(scenario, bug));
    const usual = hasShortContexts(scenario, bug) ? withShortContexts(split, random.fork('contexts')) : split;
    this.#losesNodes = random.fork('loses-nodes').chance(lostNodesShareOf(scenario, bug));
    const copiesMove =
      random.fork('moving').chance(moving) || this.#losesNodes || usual.cluster.oneCopy?.growsAfterShare !== undefined;
    const plain = hasRareUses ? withAbsentSince(usual, random.fork('absent-since')) : usual;
    const journalled = isWatched ? watched(plain, random.fork('changes'), bug === undefined) : plain;
    const drawn = this.#losesNodes ? withAbsentWatcher(journalled) : journalled;
    const focus = hasFocus && usual.cluster.oneCopy === undefined ? drawFocus(random.fork('focus')) : undefined;
    const options = faults ? withFocus(drawn, focus) : calmed(drawn);
    const clocks = () => [...this.#cluster.allNodes.values()].map(({ machine }) => machine.wallClock);
    const { purge } = options.cluster;
    const purging = purgesTombstones(purge) ? { forgetsAfterMs: purge.afterMs } : {};
    const believed = (since: number): readonly WallClock[] => this.#believed.since(since);
    this.recorder = new Recorder(options.keyspaces, clocks, purging, believed);
    this.#settings = settings;
    this.#random = random;
    this.options = options;
    this.focus = focus;
    this.copiesMove = copiesMove;
    const operationsUnderWay = (): number => this.recorder.underWay;
    this.world = new World({ seed, network: options.network, operationsUnderWay, onTrace });
    const ofLocks = drawLockKeyspace(random.fork('has-locks'), options);
    const others = [...options.keyspaces, ...ofLocks];
    const bank = drawBankKeyspace(random.fork('accounts'), bankShareOf(scenario, bug), others);
    this.#cluster = new SimulatedCluster(this.world, {
      options: options.cluster,
      keyspaces: others.concat(bank ?? []).map(configOf),
      disk: options.disk,
      clockSpreadMs: options.clockSpreadMs,
      slowdown: settings.slowdown,
      racks: copiesMove ? [] : drawRacks(seed, options.cluster.nodes, bug),
      replacements: witness?.beneath(bug ?? {}) ?? bug ?? {},
      random: random.fork('cluster'),
      failed: (what) => this.#violated('node-failed', what),
    });
    const shared = { world: this.world, cluster: this.#cluster };
    const strongKeys = options.keyspaces
      .concat(bank ?? [])
      .filter(({ mode }) => mode === 'strong')
      .flatMap(keysOf);
    this.#witnesses = new Witnesses({ ...shared, purge, strongKeys, copiesMove });
    this.#administrator = new Administrator({
      world: this.world,
      nodes: this.#cluster.nodes,
      random: random.fork('administrator'),
      topologies: this.#witnesses.topologies,
    });
    const testsLock = hasRareUses && ofLocks.length > 0 && !focus && random.fork('lock-clocks').chance(0.5);
    const needsTime = testsLock || options.keyspaces.some(({ ttlShare }) => ttlShare > 0);
    // Each simulated node has a clock of its own, and the nodes of one server must not disagree about the time.
    const sharesHosts = !needsTime && random.fork('sharing').chance(sharingShareOf(scenario, bug));
    this.#membership = copiesMove ? new MembershipChanges({ ...shared, random, focus, sharesHosts }) : undefined;
    const naming = { ...shared, random: random.fork('rack-namings'), mayMerge: !sharesHosts };
    const namesRacks = copiesMove && bug === undefined && random.fork('rack-names').chance(0.25);
    this.rackNamings = namesRacks ? new RackNamings(naming) : undefined;
    this.#watchers =
      witness &&
      new Watchers(
        {
          ...shared,
          random: random.fork('watchers'),
          witness,
          hasSilentMember,
          mayNarrow: bug === undefined,
          startsNow: bug?.needsFeedFromNow === true,
        },
        options.keyspaces,
      );
    const create = sdkOf(scenario, bug);
    const joiners = this.#membership?.names.map((name) => this.#cluster.plannedAddress(name)) ?? [];
    const losesReplies = focus !== 'kills' && without?.has('loss') !== true;
    this.#clients = makeClients({ ...shared, random }, options, create && { create, joiners, losesReplies });
    this.#scanners = makeScanners({ ...shared, random }, options);
    joinCentres({ ...shared, random: random.fork('line') }, options, this.#clients);
    this.#probes = focus === 'kills' ? new Probes({ ...shared, random: random.fork('probes') }) : undefined;
    const staysAvailable = focus === 'kills' && !copiesMove;
    this.bank = bank && new Bank({ ...shared, random: random.fork('bank'), keyspace: bank, options, staysAvailable });
    const first = [...this.#cluster.nodes.keys()];
    const nodes = [...first, ...(this.#membership?.names ?? [])];
    const names = { nodes, clients: this.#clients.map(({ name }) => name) };
    const { durationMs } = options.workload;
    const mayBeDamaged = copiesMove ? focus === 'damage' : toleratesLoss(options);
    const casualty = mayBeDamaged ? random.fork('casualty').pick(first) : undefined;
    const layout = { copiesMove, hasCentres: options.keyspaces.some(({ centres }) => centres !== undefined) };
    const request = { ...names, ...layout, hasRounds: strongKeys.length > 0, durationMs, casualty, without };
    const drawPlan = focus === 'kills' ? drawKills : drawFaultPlan;
    const plan = faults ? drawPlan(random.fork('faults'), request) : [];
    const splitting = { ...shared, random: random.fork('splits'), waitsForLoss: focus === 'damage' };
    this.splits = new Splits(splitting, drawSplits(random.fork('split-plan'), options));
    if (focus !== 'kills') plan.push(...drawAbsences(random.fork('absences'), this.splits.planned, first));
    const setsClocks = faults && needsTime && without?.has('clock-jump') !== true;
    const clockFaults = random.fork('wrong-clocks');
    const wrong = setsClocks ? drawWrongClocks(clockFaults, first) : new Set<string>();
    const hasSiblings = options.keyspaces.some(({ conflict }) => conflict === 'siblings');
    this.#believed = new BelievedClocks(this.world, this.#cluster, wrong, hasSiblings);
    // With an even number of copies, a read may have returned a value that only one replica held.
    const areOdd = options.keyspaces.every(({ replicas }) => replicas % 2 === 1);
    this.#risks = { wrongClocks: wrong, mayLoseOne: areOdd && wrong.size === 0 && toleratesLoss(options) };
    if (testsLock) plan.push(...drawUncorrectedRestarts(random.fork('outages'), { nodes: first, wrong, durationMs }));
    const planned = setsClocks ? withWrongClocks(clockFaults, plan, { ...names, wrong, durationMs }) : plan;
    this.plan = without?.has('crash') === true ? planned.filter(({ kind }) => kind !== 'restart') : planned;
    this.#lockers = ofLocks[0] && new Lockers({ ...shared, random: random.fork('lockers') }, options, this.plan, wrong);
    this.hasRenames = hasRareUses && random.fork('has-renames').chance(0.3);
    this.#renames = this.hasRenames ? new Renames({ ...shared, random: random.fork('renames') }) : undefined;
  }

  get histories(): readonly KeyspaceHistory[] {
    const scans = this.#scanners.flatMap((scanner) => scanner.scans);
    return this.recorder.histories.map((history) => {
      return { ...history, scans: scans.filter(({ keyspaceId }) => keyspaceId === history.keyspace.id) };
    });
  }

  /** The violations that can already be detected while the run continues. */
  get witnessed(): readonly Violation[] {
    const real = this.#clients.filter((client) => client instanceof RealClient);
    const observers = [this.#witnesses, this.#lockers, this.#renames, this.rackNamings, this.splits, ...real];
    return [...this.#violations, ...observers.flatMap((observer) => observer?.violations ?? [])];
  }

  /** The violations found during the run, without those that the checks of the history find later. */
  get violations(): readonly Violation[] {
    return [
      ...this.witnessed,
      ...(this.bank?.violations ?? []),
      ...(this.#watchers?.check(this.histories) ?? []),
      ...checkAvailability(this.#probes?.waits ?? []),
    ];
  }

  /** Undefined if the faults of this seed may make keys unavailable, in which case availability is not measured. */
  get availability(): Availability | undefined {
    return this.#probes && availabilityOf(this.#probes.kills, this.#probes.waits);
  }

  /** Returns the replicas' final copies. */
  async run(): Promise<StoredCopy[]> {
    await this.#startNodes();
    await this.#settle(await this.#work());
    return this.#inspectDisks();
  }

  async #startNodes(): Promise<void> {
    this.#witnesses.begin();
    for (const node of this.#cluster.nodes.values()) node.start(true);
    await this.#until('the nodes were not ready', limits.ready, () => this.#cluster.ready);
    await this.#auditBank();
  }

  async #auditBank(): Promise<void> {
    const { bank } = this;
    if (bank === undefined) return;
    bank.audit();
    await this.#until('the keys of the bank could not be changed and read', limits.finalReads, () => bank.isIdle);
  }

  async #work(): Promise<Nemesis> {
    const { world, recorder } = this;
    const nemesis = new Nemesis(world, this.#cluster.nodes, recorder, this.#probes, (name) =>
      this.#cluster.plannedAddress(name),
    );
    this.#witnesses.onSent((from, to, frame) => nemesis.heard(from, to, frame));
    const late = { world, cluster: this.#cluster, keyspaces: this.options.keyspaces };
    this.#witnesses.onSent((from, to, frame) => sendLateRequest(late, from, to, frame));
    const workload = new Workload(
      {
        world,
        recorder,
        clients: this.#clients,
        random: this.#random.fork('workload'),
        faultActive: () => nemesis.active,
      },
      this.options.keyspaces,
      this.options.workload,
    );
    this.#believed.begin();
    nemesis.begin(this.plan);
    for (const scanner of this.#scanners) scanner.begin();
    this.#lockers?.begin();
    this.#renames?.begin(this.options.workload.durationMs);
    this.rackNamings?.begin(this.options.workload.durationMs);
    this.splits.begin();
    for (const { at, byMs } of this.options.leaps) world.scheduler.after(at, () => world.leap(byMs));
    this.#watchers?.begin();
    workload.begin();
    this.bank?.begin(this.options.workload.durationMs);
    this.#probes?.begin(workload, this.options.keyspaces);
    const names = this.options.keyspaces.map((keyspace) => configOf(keyspace).name);
    this.#administrator.begin(this.options.workload.durationMs, names);
    this.#membership?.begin(this.options, this.#risks);
    await world.run(this.options.workload.durationMs);
    await this.#until('operations did not end', limits.workload, () => workload.ended && this.bank?.isIdle !== false);
    await this.#probeToTheEnd();
    nemesis.heal();
    for (const scanner of this.#scanners) scanner.stop();
    this.#lockers?.stop();
    this.#renames?.stop();
    this.splits.stop();
    const failed = recorder.counts.operations - recorder.counts.succeeded;
    const isCalm = !scenarios[this.#settings.scenario].faults;
    if (isCalm && failed > 0) this.#violated('calm', `${failed} operations failed without a fault`);
    return nemesis;
  }

  /** Waits until the killed nodes are back. No downtime is cut short, because only a downtime above the limit tests availability. */
  async #probeToTheEnd(): Promise<void> {
    const probes = this.#probes;
    if (probes === undefined) return;
    probes.stop();
    await this.#until('keys stayed unavailable', limits.healed, () => probes.ended);
  }

  async #settle(nemesis: Nemesis): Promise<void> {
    await this.#until('the nodes were not ready after the faults', limits.healed, () => this.#cluster.ready);
    const repairs = new Repairs(this.world, this.#cluster, (check, message) => this.#violated(check, message));
    await repairs.awaitWrites();
    await this.#awaitRebalance();
    await this.#setBack(nemesis);
    await repairs.awaitCuts();
    await repairs.awaitHints();
    await repairs.awaitLossesRepaired();
    const isRepaired = await repairs.awaitAntiEntropy(this.options.cluster.repairIntervalMs);
    await this.#awaitPurge(repairs);
    const repairsByReads = repairs.byReads;
    const hasDamagedOwner = ({ id }: KeyspaceOptions, key: string): boolean => this.#cluster.hasDamagedOwner(id, key);
    const reading = { world: this.world, recorder: this.recorder, clients: this.#clients, hasDamagedOwner };
    const finalReads = new FinalReads(reading, this.options.keyspaces);
    finalReads.begin();
    await this.#until('not every key could be read after the faults', limits.finalReads, () => finalReads.ended);
    if (this.#losesNodes && isRepaired && !repairs.someDiskIsDamaged) await this.#loseNodes();
    if (this.#watchers !== undefined) await this.#watchers.finish(repairs.someDiskIsDamaged);
    await this.#auditBank();
    await this.world.run(settleMs);
    this.#administrator.look();
    this.#witnesses.settled(this.recorder.histories);
    this.#witnesses.topologies.settled(
      [...this.#cluster.nodes].flatMap(([name, { node }]) =>
        node === undefined ? [] : { node: name, epoch: node.topology.epoch },
      ),
    );
    const repaired = repairs.byReads - repairsByReads;
    // While tombstones are being purged, a read may find one on some replicas and nothing on others.
    if (isRepaired && repaired > 0 && !purgesTombstones(this.options.cluster.purge))
      this.#violated('repaired-unread', `reads still found ${repaired} replicas that were behind`);
  }

  /**
   * Waits until no replicas move, and checks again later, because the moves to a new node begin only when the other nodes know of it.
   */
  async #awaitRebalance(hasEnded = (): boolean => true): Promise<void> {
    const membership = this.#membership;
    const isStill = (): boolean =>
      membership === undefined || (membership.ended && hasEnded() && this.#cluster.isStill);
    do {
      await this.world.run(limits.moved, isStill);
      if (!isStill())
        throw new Error(`copies still moved after ${limits.moved / 1000} virtual seconds: ${this.#stall}`);
      await this.world.run(settleMs);
    } while (!isStill());
    membership?.stop();
  }

  #loseNodes(): Promise<void> {
    const awaitMoves = (hasEnded: () => boolean): Promise<void> => this.#awaitRebalance(hasEnded);
    const dependencies = { world: this.world, cluster: this.#cluster, random: this.#random.fork('lost'), awaitMoves };
    return loseNodes(dependencies, this.options.keyspaces[0] as KeyspaceOptions);
  }

  get #stall(): string {
    const causes = [...this.#cluster.nodes.values()].flatMap(
      ({ node }) => node?.plans.current().stalled?.because ?? [],
    );
    return [...new Set(causes)].join('; ') || 'no member names a cause';
  }

  async #setBack(nemesis: Nemesis): Promise<void> {
    const restarted = nemesis.restartAfterCopy();
    // Cut the power as soon as the node serves, because from then on it could acknowledge writes.
    if (restarted !== undefined) await this.#until('a node was not ready again', limits.healed, () => restarted.ready);
    const node = nemesis.setBack();
    if (node === undefined) return;
    const isOver = (): boolean => this.#cluster.ready || (node.ready && node.isBehind);
    await this.#until('the nodes were not ready after all were down', limits.healed, isOver);
    if (node.isBehind) this.#violated('node-failed', `${node.machine.name} serves on an older folder`);
    await this.world.run(settleMs);
  }

  /** Lets all current tombstones become purgeable. */
  async #awaitPurge(repairs: Repairs): Promise<void> {
    const { purge } = this.options.cluster;
    if (!purgesTombstones(purge)) return;
    await repairs.giveUpAwaitedServers();
    const clocks = [...this.#cluster.nodes.values()].map(({ machine }) => machine.wallClock.wallMs());
    this.#trimmedUpTo = Math.min(...clocks);
    if (needsLeaps(purge)) {
      this.#purgedUpTo = Math.min(...clocks) + purge.afterMs;
      this.world.leap(2 * purge.afterMs);
      await this.world.run(limits.purged);
    } else await this.world.run(purge.afterMs + limits.purged);
  }

  async #inspectDisks(): Promise<StoredCopy[]> {
    const nodes = [...this.#cluster.nodes.values()];
    const topology = nodes.find(({ node }) => node !== undefined)?.node?.topology;
    if (topology === undefined) throw new TypeError('no node is running');
    await this.#await('the nodes did not close', Promise.all(nodes.map((node) => node.close())));
    // A closed node must have synced everything, so a power loss now must lose no data.
    for (const node of nodes) node.crash(totalPowerLoss);
    const mayPurge = purgesTombstones(this.options.cluster.purge);
    const keys = this.options.keyspaces
      .filter(({ mode }) => mode === 'eventual')
      .flatMap((keyspace) =>
        keysOf(keyspace).map((key) => ({ keyspaceId: keyspace.id, key, purgesTombstones: mayPurge })),
      );
    const unwiped = nodes.filter(({ machine }) => !machine.disk.wiped);
    const read = Promise.all(unwiped.map((node) => readStoredCopies(node, topology, keys)));
    const disks = await this.#await('the disks could not be read', read);
    // If all members are present and no disk is damaged, nothing may hold the purge back.
    const isWhole = nodes.every(({ isOut, isDamaged }) => !isOut && !isDamaged);
    const purgedUpTo = isWhole ? this.#purgedUpTo : 0;
    this.#violations.push(...checkDisks(disks, purgedUpTo));
    const { contexts } = this.options.cluster;
    if (contexts !== undefined && isWhole) this.#violations.push(...checkContexts(disks, contexts, this.#trimmedUpTo));
    return disks.flatMap(({ copies }) => copies);
  }

  #until(otherwise: string, limitMs: number, done: () => boolean): Promise<void> {
    return runUntil(this.world, otherwise, limitMs, done);
  }

  #await<T>(otherwise: string, promise: Promise<T>): Promise<T> {
    return awaitWithin(this.world, otherwise, limits.closed, promise);
  }

  #violated(check: string, message: string): void {
    this.#violations.push({ check, operations: [], message: `${message} (at ${this.world.now.toFixed(1)})` });
  }
}
