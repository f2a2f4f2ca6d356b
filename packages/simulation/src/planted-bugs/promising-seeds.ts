/**
 * Selects the seeds in which a planted bug is sought. Some bugs show only under rare settings or faults. A seed draws these before it
 * runs, so the search skips seeds that lack them. The selection does not depend on the code under test.
 */
import { drawOutages, hasSiteOutages, outageOptions, type OutageSetup } from '../centres/outage-draw.ts';
import type { KeyspaceOptions } from '../options/keyspace-options.ts';
import { needsLeaps, purgesTombstones } from '../options/purge-options.ts';
import { drawLoad, type Load, optionsOf } from '../overload/draw.ts';
import { drawErasure, type ErasureSetup } from '../erasure/draw.ts';
import { drawLatency, type LatencySetup, latencyOptions } from '../latency/draw.ts';
import { drawLinks, type LinkFault, linkOptions, type LinkSetup } from '../links/draw.ts';
import { drawMaintenance } from '../maintenance/draw.ts';
import { drawRestore } from '../restore/draw.ts';
import { drawRecovery, type RecoveryLoad, recoveryOptions } from '../recovery/draw.ts';
import type { FaultEpisode } from '../scenario/fault-plan.ts';
import type { ScenarioName } from '../scenario/scenarios.ts';
import { Simulation } from '../scenario/simulation.ts';
import { timestampOptions } from '../timestamps/timestamp-run.ts';
import { drawRun, healAfterMs, type Incident, longerThanRunMs } from '../unattended/draw.ts';
import { yearsOptions } from '../years/draw.ts';
import { plantedBug } from './all-planted-bugs.ts';

/** The settings and faults of a seed. */
type Drawn = Pick<Simulation, 'options' | 'plan'> &
  Partial<
    Pick<Simulation, 'copiesMove' | 'focus' | 'hasRenames' | 'splits'> &
      Omit<ReturnType<typeof drawRun>, 'options'> & {
        sites: OutageSetup;
        load: Load;
        recovery: RecoveryLoad;
        latency: LatencySetup;
        links: LinkSetup;
        erasure: ErasureSetup;
      }
  >;
type Condition = (drawn: Drawn) => boolean;

const load =
  (holds: (load: Load) => boolean): Condition =>
  (drawn) =>
    drawn.load !== undefined && holds(drawn.load);
const burstOfChanges = load(({ cause, work }) => cause.kind === 'burst' && work === 'atomic');

/** The lost site has at most half of the replicas, so only writes at a local level are at risk. */
const losesLocalWrites: Condition = ({ sites }) => {
  if (sites === undefined || sites.loss.cutForMs === 0) return false;
  const all = Object.values(sites.replicas).reduce((sum, count) => sum + count);
  return 2 * (sites.replicas[sites.loss.site] ?? 0) <= all;
};

const hasOutage =
  (kind: OutageSetup['outages'][number]['kind']): Condition =>
  ({ sites }) =>
    sites?.outages[0]?.kind === kind && sites.outages[0].site === 'berlin' && sites.loss.during !== 'spread';

const beginsWith =
  (kind: LinkFault['kind']): Condition =>
  ({ links }) =>
    links?.faults[0]?.kind === kind;

const cutsOneFrom =
  (count: number): Condition =>
  ({ links }) => {
    const { kind, pairs = [] } = links?.faults[0] ?? {};
    return kind === 'pairs' && pairs.some(([node]) => pairs.filter(([from]) => from === node).length >= count);
  };

const has =
  (...kinds: readonly FaultEpisode['kind'][]): Condition =>
  ({ plan }) =>
    plan.some(({ kind }) => kinds.includes(kind));

const hasNo =
  (...kinds: readonly FaultEpisode['kind'][]): Condition =>
  (drawn) =>
    !has(...kinds)(drawn);

const keyspace =
  (name: string, isSo: (keyspace: KeyspaceOptions) => boolean): Condition =>
  ({ options }) =>
    options.keyspaces.some((each) => each.name === name && isSo(each));

/** True if reads and writes use majorities, but neither needs all owners. */
const usesMajorities = ({ replicas, quorums, sloppy }: KeyspaceOptions): boolean =>
  !sloppy && quorums.every(({ r, w }) => 2 * r > replicas && 2 * w > replicas && r < replicas && w < replicas);

const readsOneOfMany = ({ replicas, quorums }: KeyspaceOptions): boolean =>
  replicas > 2 && quorums.every(({ r }) => r === 1);

const ownersMissWrites = has('loss', 'partition', 'one-way-cut', 'crash');
/** Operations on one key begin while frames of earlier ones are still in flight. */
const operationsMeet: Condition = ({ options: { network, workload } }) =>
  workload.burstKeyShare > 0 && network.jitterMs > 5;
/** Most values are only on the disk. */
const readsFromRuns: Condition = ({ options: { cluster, keyspaces } }) =>
  cluster.memtableBytes < 8192 && cluster.cacheBytes <= 4096 && keyspaces.some(({ keys }) => keys > 5);
const losesPower: Condition = ({ plan }) => plan.filter(({ kind }) => kind === 'crash').length > 3;
const purges: Condition = ({ options }) => purgesTombstones(options.cluster.purge);
const purgesSoon: Condition = (drawn) => purges(drawn) && !needsLeaps(drawn.options.cluster.purge);
/** Runs in which most entries of a sibling context are unneeded, so contexts are trimmed often. */
const trimsOften = [
  ({ options: { cluster } }: Drawn) => cluster.contexts?.writes === 1 && cluster.contexts.maxEntries < 3,
  keyspace('siblings', ({ keys, replicas, ttlShare }) => replicas > 2 && keys > 5 && ttlShare === 0),
];
const repairs: Condition = ({ options }) => options.cluster.repairIntervalMs <= 60_000;
const framesOvertake: Condition = ({ options }) => options.network.mode === 'datagram' && options.network.jitterMs > 3;
const staysWhole = hasNo('bit-rot', 'wipe');
const rotsAtRest: Condition = ({ plan }) =>
  plan.some((each) => each.kind === 'bit-rot' && each.bits > 3 && each.at < 25_000);
/** Runs in which each key has a client that uses the key all the time. */
const keysAreBusy: Condition = ({ focus }) => focus === 'kills';
/** Runs with one replica, in which no second journal reports the changes that a watcher has missed in the first. */
const hasOneCopy = keyspace('eventual', ({ replicas, keys }) => replicas === 1 && keys > 5);
const trimsSoon = keyspace('eventual', ({ changesKeptMs = 0 }) => changesKeptMs <= 2000);
const hasThreeCopies = keyspace('strong', ({ replicas }) => replicas === 3);
/** Runs in which an owner of three proposes although it has missed a change. */
const proposersChange: readonly Condition[] = [
  hasThreeCopies,
  has('loss', 'partition', 'one-way-cut'),
  // After an idle time a round prepares at a majority, and repair would bring the missed change first.
  ({ options: { cluster, workload } }) =>
    cluster.forgetsRounds === true && workload.bursts > 50 && cluster.repairIntervalMs > 5000,
];
/** A node restarts with a clock that is behind, at the moment at which another goes down. */
const restartsUncorrected: Condition = ({ plan }) => {
  const times = plan.flatMap(({ kind, at }) => (kind === 'restart' ? at : []));
  return new Set(times).size < times.length;
};
const splitsBetween =
  (fromMs: number, toMs: number): Condition =>
  ({ splits }) =>
    (splits?.planned ?? []).some(({ at }) => at >= fromMs && at < toMs);
/** Runs that split before their replicas move. The focus `damage` is excluded, because there a split may wait for ever. */
const splitsEarly: Condition = (drawn) => drawn.focus !== 'damage' && splitsBetween(0, 5000)(drawn);
/** A node is down during a split, and the cluster already has records by then. */
const missesSplit: Condition = ({ plan, splits, focus }) =>
  focus !== 'damage' &&
  plan.some(
    (each) =>
      each.kind === 'restart' &&
      splits?.planned.some(({ at }) => at > Math.max(10_000, each.at) && at < each.until - 2000),
  );
/** A node restarts soon after a split, and tombstones have already been purged by then. */
const restartsAfterSplit: Condition = ({ plan, splits }) =>
  plan.some(
    (each) =>
      each.kind === 'restart' && splits?.planned.some(({ at }) => at > 15_000 && each.at > at && each.at < at + 2000),
  );
/** In such a run the voters agree on a split as soon as it is requested. */
const agreesSoon: Condition = (drawn) => drawn.focus === undefined && hasNo('crash', 'partition', 'disk-full')(drawn);
const deletes = keyspace('eventual', ({ deleteShare, keys, replicas }) => deleteShare > 0 && keys > 5 && replicas > 1);
/** Runs with an early split and the death of a node, so that the halves move. Most of these ranges have keys. */
const halvesMove = [
  splitsEarly,
  ({ focus }: Drawn) => focus === 'death',
  keyspace('eventual', ({ keys }) => keys > 10),
];

const incident =
  (kind: Incident['kind'], isSo: (incident: Incident, all: readonly Incident[]) => boolean): Condition =>
  ({ incidents = [] }) =>
    incidents.some((each) => each.kind === kind && isSo(each, incidents));
const isLong = ({ at, until }: Incident): boolean => until - at > 1.5 * healAfterMs;
const hasSpareNodes =
  (copies: number, spare: number): Condition =>
  ({ options: { cluster, keyspaces } }) =>
    keyspaces[0]?.replicas === copies && cluster.nodes >= copies + spare;
/** No other long fault delays a death or a removal. */
const diesOnTime: Condition = ({ incidents = [] }) =>
  !incidents.some(
    (each) =>
      each.kind === 'bit-rot' || (isLong(each) && !['disk-full', 'disk-slow', 'one-way-cut'].includes(each.kind)),
  );
const hasNoRacks: Condition = ({ racks = [] }) => racks.length === 0;
const hasRacksOfTwo: Condition = ({ racks = [], hosts = [] }) => racks.length >= 6 && hosts.length === 0;
/** A node is removed while it is cut off, and no other fault delays the removal or excuses a lost write. */
const isCutOffAndRemoved = [
  hasSpareNodes(3, 1),
  incident('partition', ({ at, until }) => until - at > 2.4 * healAfterMs),
  ({ incidents = [] }: Drawn) =>
    incidents.every(({ kind }) => kind !== 'death' && kind !== 'bit-rot') && incidents.filter(isLong).length < 3,
];
const awaitsRemoved =
  (isSo: boolean): Condition =>
  ({ awaitRemovedMs }) =>
    (awaitRemovedMs === longerThanRunMs) === isSo;
/** Each rack has two machines with consecutive numbers, of which the lower one is odd. */
const hitsRack = ({ machines }: Incident): boolean =>
  ['node-1,node-2', 'node-3,node-4', 'node-5,node-6'].includes(machines.join());
/** Runs with a death, and with an incident of this kind on other machines for which `matches` returns true. */
const deathWith = (kind: Incident['kind'], matches: (other: Incident, deathAt: number) => boolean): Condition =>
  incident('death', ({ at, machines: [dead = ''] }, all) =>
    all.some((other) => other.kind === kind && !other.machines.includes(dead) && matches(other, at)),
  );

/** The conditions that a seed must meet, by the name of the bug. A bug that is not listed shows in most kinds of seeds. */
const conditionsOfBugs: Readonly<Record<string, readonly Condition[]>> = {
  'accepts-below-promise': proposersChange,
  'accepts-own-value-first': proposersChange,
  'ignores-base': proposersChange,
  'keeps-refused-ballot': proposersChange,
  'erasure-ignores-hints': [
    ({ erasure, options }) => erasure?.incidents[0] === 'late-hints' && options.cluster.hintMaxAgeMs > 1000,
  ],
  'any-frame-proves-link': [beginsWith('forget-one')],
  'slow-link-is-dead': [beginsWith('slow')],
  'keeps-links-to-itself': [beginsWith('pairs')],
  'margin-ignores-links': [beginsWith('pairs')],
  'fallbacks-overrule-owners': [cutsOneFrom(3)],
  'believes-cut-off-owner': [cutsOneFrom(3)],
  'writes-without-links': [cutsOneFrom(2)],
  'overlooks-large-frames': [beginsWith('large-frames')],
  'absent-without-owners': [
    keyspace('eventual', ({ keys, replicas, sloppy }) => sloppy && replicas === 1 && keys > 5),
    ({ plan }) => plan.some((each) => each.kind === 'partition' && each.until - each.at > 15_000),
  ],
  'admits-everything': [burstOfChanges],
  'admits-trickle': [load(({ cause }) => cause.kind === 'distance')],
  'answers-before-taken': [keysAreBusy],
  'answers-what-it-lost': [rotsAtRest, readsFromRuns, hasNo('crash', 'wipe')],
  'background-floods': [load(({ cause, work }) => cause.kind === 'pause' && work === 'strong-put')],
  'background-has-fixed-rate': [({ recovery }) => recovery?.backlog === 'hints'],
  'background-never-yields': [({ recovery }) => recovery?.backlog === 'join'],
  'believes-empty-fallbacks': [
    ({ sites }) => sites?.sloppy === true && sites.replicas['berlin'] === 2,
    hasOutage('remnant'),
  ],
  'complete-without-hints': [({ sites }) => sites?.hintMaxAgeMs === 1000 && sites.line.bytesPerSecond === 50_000],
  'context-not-kept': [keyspace('siblings', readsOneOfMany), operationsMeet, has('loss')],
  'copies-over-leftovers': halvesMove,
  'counts-first-replica': [({ sites }) => sites?.added.some((site) => sites.replicas[site] === 3) === true],
  'counts-hint-twice': [keyspace('eventual', ({ sloppy }) => sloppy), ownersMissWrites],
  'drops-oldest-entry': [...trimsOften, keyspace('siblings', usesMajorities), ownersMissWrites],
  'drops-last-segment': [losesPower],
  'expires-held-values': [({ options }) => options.clockSpreadMs <= 10],
  'awaits-nobody': [...isCutOffAndRemoved, purgesSoon, awaitsRemoved(true)],
  'entry-after-record': [({ options }) => options.cluster.cacheBytes <= 4096],
  'erases-whole-bucket': halvesMove,
  'floor-covers-all': [...trimsOften, purgesSoon],
  'forgets-departures': [hasOneCopy, ({ copiesMove }) => copiesMove === true],
  'forgets-hints-early': [keyspace('eventual', ({ sloppy }) => sloppy), ownersMissWrites],
  'forgets-local-writes': [losesLocalWrites],
  'forgets-others': [has('set-back')],
  'forgets-promises': [losesPower],
  'forgets-removed': [hasSpareNodes(3, 1), incident('outage', (each) => isLong(each) && each.machines.length === 1)],
  'forgets-seals': [purges],
  'forgets-sloppy-writes': [({ sites }) => sites?.loss.site === 'paris' && sites.loss.cutForMs > 0],
  'healthy-by-fallbacks': [({ sites }) => sites?.servers['berlin'] === 5, hasOutage('corner')],
  'stores-on-witness': [({ sites }) => sites?.added.includes('witness') === true],
  'yields-to-witness': [({ sites }) => sites?.servers['witness'] === 1, hasOutage('cut')],
  'halves-forget-losses': [splitsBetween(0, Infinity), rotsAtRest, readsFromRuns, hasNo('crash', 'wipe')],
  'halves-forget-seals': [purgesSoon, deletes, splitsBetween(20_000, 35_000), staysWhole],
  'hands-back-deleted': [...isCutOffAndRemoved, purgesSoon, awaitsRemoved(false)],
  'hands-nothing-back': isCutOffAndRemoved,
  'heals-without-room': [
    // Each of the three remaining nodes gains replicas, and hands none over.
    ({ options }) => options.cluster.nodes === 4,
    diesOnTime,
    keyspace('eventual', ({ keys }) => keys > 5),
    deathWith(
      'disk-full',
      ({ at, until, freeBytes = 0 }, deathAt) =>
        freeBytes > 1e6 && at < deathAt + 5000 && until > deathAt + 2 * healAfterMs,
    ),
  ],
  'hints-keep-partition': [
    missesSplit,
    agreesSoon,
    ({ options }) => options.cluster.hintMaxAgeMs > 3000 && options.leaps.length === 0,
    keyspace('eventual', ({ keys, replicas }) => keys > 5 && replicas > 2),
  ],
  'keeps-first-deadline': [keyspace('eventual', ({ ttlShare }) => ttlShare > 0.5), ownersMissWrites],
  'keeps-leftovers': halvesMove,
  'keeps-one-line': [burstOfChanges],
  'locks-by-unsure-clock': [restartsUncorrected, ({ options }) => options.leaps.length === 0],
  'merge-ignores-floor': [...trimsOften, purgesSoon, staysWhole],
  'missed-split-is-move': [missesSplit, agreesSoon, keyspace('eventual', ({ keys }) => keys > 5)],
  'no-directory-sync': [losesPower],
  'no-repair-before-answer': [keyspace('eventual', usesMajorities), ownersMissWrites, framesOvertake],
  'no-sync-before-ack': [losesPower],
  'no-sync-of-runs': [losesPower],
  'one-voter-removes': [
    hasSpareNodes(3, 1),
    hasNoRacks,
    deathWith(
      'outage',
      ({ at, until }, deathAt) => until - at < 3000 && at > deathAt + 12_000 && until < deathAt + 25_000,
    ),
  ],
  'overlooks-deletions': [
    (drawn) => !purges(drawn),
    keyspace(
      'strong',
      (each) => each.absentSinceShare !== undefined && each.deleteShare > 0 && (each.conditionShare ?? 0) > 0,
    ),
  ],
  'purges-by-age': [
    purges,
    has('partition', 'one-way-cut'),
    // Neither a hint nor a repair then brings the tombstone to the owner that missed it.
    (drawn) => drawn.options.cluster.hintMaxAgeMs <= 3000 && !repairs(drawn),
    deletes,
  ],
  'purges-promises': [
    purgesSoon,
    keyspace('strong', ({ deleteShare, keys }) => deleteShare > 0 && keys > 2),
    has('loss'),
  ],
  'removes-at-once': [hasSpareNodes(3, 1), incident('death', () => true)],
  'removes-many': [
    hasSpareNodes(5, 2),
    // The disks must be slow. Fast disks would restore the replicas before the leader's next round.
    ({ options }) => options.cluster.partitions > 8 && options.disk.stallChance > 0.01 && options.disk.stallMs > 50,
    incident('death', ({ machines }) => machines.length === 2),
  ],
  'removes-needed-owner': [
    hasRacksOfTwo,
    incident('outage', (each) => isLong(each) && each.machines.length === 2 && !hitsRack(each)),
  ],
  'removes-rack': [hasRacksOfTwo, incident('outage', (each) => isLong(each) && hitsRack(each))],
  'renumbers-no-cursor': [splitsBetween(10_000, 30_000), agreesSoon, keyspace('eventual', ({ keys }) => keys > 10)],
  'repairs-backwards': [repairs, staysWhole, ownersMissWrites],
  'replaces-slower-owners': [load(({ cause, work, nodes }) => cause.kind === 'burst' && work === 'put' && nodes > 3)],
  'restarts-without-whole': [purgesSoon, deletes, restartsAfterSplit, staysWhole],
  'runs-what-it-refused': [load(({ cause, work }) => cause.kind === 'burst' && work === 'shared')],
  'serves-earlier-names': [({ hasRenames }) => hasRenames === true],
  'serves-old-partitions': [splitsEarly],
  'sheds-gossip': [burstOfChanges],
  'logs-no-expiry': [keyspace('eventual', ({ ttlShare }) => ttlShare > 0)],
  'skips-lost-journal': [hasOneCopy, repairs],
  'gap-drops-all-journals': [repairs, keyspace('eventual', ({ replicas, keys }) => replicas === 3 && keys > 5)],
  'full-first-reply': [keyspace('eventual', ({ keys }) => keys > 5)],
  'skips-purged-deletions': [
    purgesSoon,
    keyspace(
      'eventual',
      ({ deleteShare, keys, changesKeptMs = 0 }) => deleteShare > 0 && keys > 5 && changesKeptMs > 10_000,
    ),
    keyspace('eventual', ({ watcherLeavesMs }) => watcherLeavesMs !== undefined),
  ],
  'skips-trimmed-entries': [trimsSoon],
  'slow-is-silent': [
    load(
      ({ cause, work, nodes }) =>
        cause.kind === 'slow-processor' && cause.nodes === 'all' && work === 'put' && nodes > 3,
    ),
  ],
  'starts-on-emptied-folder': [has('wipe')],
  'stays-overloaded': [burstOfChanges],
  'swallows-disk-full': [has('disk-full')],
  'tears-one-write': [losesPower],
  'tree-forgets-replaced': [repairs, staysWhole, ownersMissWrites],
  'trims-own-set': [
    ...trimsOften,
    purgesSoon,
    (drawn) => !repairs(drawn),
    keyspace('siblings', ({ quorums }) => quorums.every(({ w }) => w === 1)),
    has('partition', 'one-way-cut'),
  ],
  'trims-without-seal': [...trimsOften, ownersMissWrites, ({ options }) => options.clockSpreadMs >= 200],
  'trusts-own-clock': [keyspace('eventual', ({ ttlShare }) => ttlShare > 0)],
  'waits-for-slow-replica': [({ latency }) => latency?.cause.kind === 'pauses' && latency.nodes === 3],
  'watch-tells-accepted': [hasThreeCopies],
};

/** A scenario may never draw what a bug needs, so the selection ends after this many seeds in a row without a match. */
const maxSkipped = 10_000;

/** The seeds from `first` on, in ascending order, that have what the bug needs. @param more further conditions */
export function* promisingSeeds(
  bug: string,
  scenario: ScenarioName,
  first: number,
  ...more: readonly Condition[]
): Generator<number, void> {
  const planted = plantedBug(bug);
  const conditions = [...(conditionsOfBugs[bug] ?? []), ...more];
  // The bugs of `centres` need seeds with the outage of a site. All other bugs need seeds with the usual faults.
  if (scenario === 'centres')
    conditions.unshift(({ sites }) => (sites !== undefined) === (planted?.within === scenario));
  const draw = (seed: number): Drawn => {
    if (scenario === 'centres' && hasSiteOutages(seed)) {
      const sites = drawOutages(seed);
      return { sites, options: outageOptions(seed, sites), plan: [] };
    }
    if (scenario === 'overload') return { load: drawLoad(seed), options: optionsOf(seed, drawLoad(seed)), plan: [] };
    if (scenario === 'maintenance') return { options: drawMaintenance(seed).options, plan: [] };
    if (scenario === 'restore') return { options: drawRestore(seed).options, plan: [] };
    if (scenario === 'timestamps') return { options: timestampOptions(seed), plan: [] };
    if (scenario === 'years') return { options: yearsOptions(seed), plan: [] };
    if (scenario === 'erasure') return { erasure: drawErasure(seed), options: drawErasure(seed).options, plan: [] };
    if (scenario === 'links') {
      const links = drawLinks(seed);
      return { links, options: linkOptions(seed, links), plan: [] };
    }
    if (scenario === 'latency') {
      const latency = drawLatency(seed);
      return { latency, options: latencyOptions(seed, latency), plan: [] };
    }
    if (scenario === 'recovery') {
      const recovery = drawRecovery(seed);
      return { recovery, options: recoveryOptions(seed, recovery), plan: [] };
    }
    return scenario === 'unattended'
      ? { ...drawRun(seed), plan: [] }
      : new Simulation({ scenario, seed, bug: planted });
  };
  for (let seed = first, skipped = 0; skipped < maxSkipped; seed += 1) {
    const drawn = conditions.length === 0 ? undefined : draw(seed);
    const isPromising = drawn === undefined || conditions.every((holds) => holds(drawn));
    skipped = isPromising ? 0 : skipped + 1;
    if (isPromising) yield seed;
  }
}
