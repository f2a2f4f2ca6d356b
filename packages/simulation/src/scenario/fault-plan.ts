/** The faults of one run as a list of timed decisions, drawn from the seed before it begins. */
import { centreOf } from '../options/data-centres.ts';
import { type CrashOutcome, processCrash, totalPowerLoss } from '../world/disk/crash.ts';
import type { DiskCallKind } from '../world/disk/disk-calls.ts';
import type { FaultKind } from '../world/kernel/fault-log.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import { type CleanStopEpisode, drawCleanStop } from './clean-stops.ts';

export type Direction = readonly [from: string, to: string];

interface Span {
  /** Virtual milliseconds from the beginning of the faults. */
  readonly at: number;
  readonly until: number;
}

/** A fault that waits from the time `at` until an operation is pending, because a fault in an idle cluster tests little. */
interface Strike extends Span {
  /** Virtual milliseconds from the beginning of that operation. */
  readonly strikeAfterMs: number;
}

/** A period of random frame faults, on all links or only on some. */
export interface NoiseEpisode extends Span {
  readonly kind: 'loss' | 'duplication' | 'reordering' | 'delay';
  readonly links: readonly Direction[] | undefined;
  readonly chance: number;
  /** The mean delay. */
  readonly delayMs: number;
}

/** Blocks each of the listed directions between two addresses. A `delay` holds the frames back instead. */
export interface CutEpisode extends Strike {
  readonly kind: 'one-way-cut' | 'partition' | 'delay';
  readonly pairs: readonly Direction[];
}

export interface PauseEpisode extends Strike {
  readonly kind: 'pause';
  readonly machine: string;
}

/** The wall clock runs fast or slow from `at` until `until`, and keeps the resulting offset afterwards. */
export interface SkewEpisode extends Strike {
  readonly kind: 'clock-skew';
  readonly machine: string;
  readonly drift: number;
}

export interface JumpEpisode extends Strike {
  readonly kind: 'clock-jump';
  readonly machine: string;
  readonly byMs: number;
}

/** Machines lose power together, and are started again `downMs` later. */
export interface CrashEpisode extends Span {
  readonly kind: 'crash';
  /** The crash waits for a disk call of this kind on any node, because then there is unsynced data to lose. */
  readonly during: DiskCallKind;
  /** The number of nodes that crash. The node that made the disk call comes first, followed by `others` in order. */
  readonly count: number;
  readonly others: readonly string[];
  readonly downMs: number;
  readonly outcome: CrashOutcome;
}

/** From `at` until `until`, the disks accept only `pages` more pages. */
export interface DiskFullEpisode extends Strike {
  readonly kind: 'disk-full';
  readonly machines: readonly string[];
  readonly pages: number;
}

/** Flips bits in stored files at once, and in the results of reads from `at` until `until`. */
export interface RotEpisode extends Strike {
  readonly kind: 'bit-rot';
  readonly machine: string;
  /** The number of bits flipped in stored files. */
  readonly bits: number;
  /** The probability that a read returns a flipped bit. */
  readonly readChance: number;
}

/** A machine loses power and all that is on its disk, and is started again `downMs` later. */
export interface WipeEpisode extends Strike {
  readonly kind: 'wipe';
  readonly machine: string;
  readonly downMs: number;
}

/** Copies a machine's disk. After the other faults all machines lose power, and this one restarts on the copy. */
export interface SetBackEpisode extends Strike {
  readonly kind: 'set-back';
  readonly machine: string;
}

/** The messages that move copies of ranges, and those by which members agree on the moves. */
export const moveMessages = [
  'copy-range',
  'copied-range',
  'hand-over',
  'handed-over',
  'moves-told',
  'topology-accept',
  'topology-adopt',
] as const;

/** The steps of a round that prepares only at its proposer. */
const roundMessages = ['conditional-accept', 'accept-reply'] as const;

/**
 * Waits for one of these messages, and hits the node that sends or receives it: the receiver or sender of a copy, the
 * member that drives the moves, a proposer or a voter.
 */
export interface AmbushEpisode extends Span {
  readonly kind: 'ambush';
  readonly message: (typeof moveMessages | typeof roundMessages)[number] | 'atomic-step';
  /** The number of such messages that pass before the fault fires. */
  readonly passing: number;
  readonly victim: 'sender' | 'receiver';
  readonly hit: 'crash' | 'pause' | 'partition';
  /** The delay after the message, in virtual milliseconds. */
  readonly afterMs: number;
  readonly forMs: number;
  readonly outcome: CrashOutcome;
}

/** A node's process ends and restarts `downMs` later. Its wall clock is set before, during and after the downtime. */
export interface RestartEpisode extends Span {
  readonly kind: 'restart';
  readonly machine: string;
  readonly downMs: number;
  readonly clockByMs: readonly [before: number, meanwhile: number, after: number];
}

export type FaultEpisode =
  | NoiseEpisode
  | CutEpisode
  | PauseEpisode
  | SkewEpisode
  | JumpEpisode
  | CrashEpisode
  | DiskFullEpisode
  | RotEpisode
  | WipeEpisode
  | SetBackEpisode
  | AmbushEpisode
  | CleanStopEpisode
  | RestartEpisode;

/** The kinds that are planned. The other kinds of `FaultKind` are effects of a crash, or belong to scenarios with their own runs. */
export type PlannedKind = Exclude<
  FaultKind,
  | 'lost-bytes'
  | 'lost-entries'
  | 'torn-write'
  | 'restart'
  | 'slow-processor'
  | 'burst'
  | 'forgotten-connection'
  | 'large-frames'
  | 'flap'
>;

/** Returns the kind of fault that `--without` must name to remove this episode. A planned restart counts as a clock jump. */
export function plannedKindOf({ kind }: { readonly kind: PlannedKind | 'restart' }): PlannedKind {
  return kind === 'restart' ? 'clock-jump' : kind;
}

export const plannedKinds: readonly PlannedKind[] = [
  'loss',
  'delay',
  'duplication',
  'reordering',
  'one-way-cut',
  'partition',
  'pause',
  'clock-skew',
  'clock-jump',
  'crash',
  'disk-full',
  'bit-rot',
  'wipe',
  'set-back',
  'ambush',
  'clean-stop',
];

export interface FaultPlanRequest {
  readonly nodes: readonly string[];
  readonly clients: readonly string[];
  /** The only machine whose disk may be damaged or emptied. Every acknowledged write has another copy. */
  readonly casualty: string | undefined;
  /** True if the run rebalances. Default: false. */
  readonly copiesMove?: boolean;
  /** True if the run has a strong keyspace. Default: false. */
  readonly hasRounds?: boolean;
  /** True if the nodes are in two data centres, which are then cut off from each other for a while. */
  readonly hasCentres?: boolean;
  /** The faults begin and end within this many virtual milliseconds. */
  readonly durationMs: number;
  /** Kinds that are left out, to see which of them a violation needs. */
  readonly without?: ReadonlySet<PlannedKind> | undefined;
}

/** The default probability that a run has a kind of fault. */
const kindChance = 0.5;
/**
 * Some kinds need a higher probability. Four other kinds occur only as occasional effects of a crash. A disk may be damaged or
 * emptied only if every keyspace tolerates its loss, which holds in a third of the seeds with several keyspaces.
 */
const chances: Partial<Record<PlannedKind, number>> = { crash: 0.65, 'bit-rot': 0.7, wipe: 0.5, ambush: 0.7 };

/** The maximum number of episodes of a kind in one run. */
const maxEpisodes: Partial<Record<PlannedKind, number>> = {
  crash: 30,
  'clock-jump': 30,
  wipe: 1,
  'set-back': 1,
  ambush: 12,
};

/** Returns episodes sorted by start. Each kind has its own random stream, so leaving one out changes no other. */
export function drawFaultPlan(random: SeededRandom, request: FaultPlanRequest): FaultEpisode[] {
  const episodes = plannedKinds.flatMap((kind) => {
    const stream = random.fork(kind);
    const chosen = stream.chance(chances[kind] ?? kindChance);
    return chosen && request.without?.has(kind) !== true ? drawEpisodes(kind, stream, request) : [];
  });
  const isApart = request.hasCentres === true && request.without?.has('partition') !== true;
  if (isApart) episodes.push(drawSeparation(random.fork('centres'), request));
  return episodes.sort((a, b) => a.at - b.at);
}

/** Draws a partition between the two data centres. */
function drawSeparation(random: SeededRandom, { nodes, durationMs }: FaultPlanRequest): CutEpisode {
  const centres = new Map(nodes.map((node, index) => [node, centreOf(index, nodes.length)]));
  const pairs = nodes.flatMap((from) =>
    nodes.flatMap((to): Direction[] => (centres.get(from) === centres.get(to) ? [] : [[from, to]])),
  );
  const at = random.between(0, durationMs / 3);
  return { kind: 'partition', at, until: at + random.between(1000, durationMs / 2), strikeAfterMs: 0, pairs };
}

function drawEpisodes(kind: PlannedKind, random: SeededRandom, request: FaultPlanRequest): FaultEpisode[] {
  const count = Math.round(random.logBetween(1, maxEpisodes[kind] ?? 6));
  return Array.from({ length: count }, () => drawEpisode(kind, random, request)).flat();
}

function drawEpisode(kind: PlannedKind, random: SeededRandom, request: FaultPlanRequest): FaultEpisode | [] {
  const span = drawSpan(random, request.durationMs);
  const strike = { ...span, strikeAfterMs: random.logBetween(0.05, 20) };
  const machine = random.pick(request.nodes);
  switch (kind) {
    case 'loss':
    case 'duplication':
    case 'reordering':
      return { kind, ...span, ...drawNoise(random, request), delayMs: 0 };
    case 'delay':
      return random.chance(0.5)
        ? { kind, ...span, ...drawNoise(random, request), delayMs: random.logBetween(5, 2000) }
        : { kind, ...strike, pairs: drawPairs(random, request) };
    case 'one-way-cut':
      return { kind, ...strike, pairs: drawPairs(random, request) };
    case 'partition':
      return { kind, ...strike, pairs: drawPartition(random, request) };
    case 'pause':
      return { kind, ...strike, until: span.at + random.logBetween(50, 10_000), machine };
    case 'clock-skew':
      return {
        kind,
        ...strike,
        machine: anyMachine(random, request),
        drift: signed(random, random.logBetween(0.0005, 0.5)),
      };
    case 'clock-jump':
      return { kind, ...strike, until: span.at, machine, byMs: signed(random, random.logBetween(5, 60_000)) };
    case 'crash':
      return drawCrash(random, request, span.at);
    case 'clean-stop':
      return { kind, ...strike, machine, ...drawCleanStop(random, span) };
    case 'set-back':
      return { kind, ...strike, until: span.at, machine };
    case 'disk-full': {
      const machines = random.shuffled(request.nodes).slice(0, random.pick([1, 1, 1, 2, request.nodes.length]));
      return { kind, ...strike, machines, pages: Math.floor(random.logBetween(1, 60)) - 1 };
    }
    // Only the scenario `unattended` has these.
    case 'death':
    case 'outage':
    case 'disk-hang':
    case 'disk-slow':
      return [];
    case 'ambush':
      if (request.copiesMove === true) return drawAmbush(random, span);
      return request.hasRounds === true ? drawRoundAmbush(random, span) : [];
    case 'bit-rot':
    case 'wipe':
      return request.casualty === undefined ? [] : drawDamage(kind, random, strike, request.casualty);
  }
}

function drawDamage(
  kind: 'bit-rot' | 'wipe',
  random: SeededRandom,
  strike: Strike,
  machine: string,
): RotEpisode | WipeEpisode {
  const downMs = random.logBetween(10, 15_000);
  if (kind === 'wipe') return { kind, ...strike, until: strike.at + downMs, machine, downMs };
  const [atRest, onRead] = random.pick([
    [true, false],
    [false, true],
    [true, true],
  ]);
  const bits = Math.round(random.logBetween(1, 20));
  const readChance = random.logBetween(0.001, 0.2);
  return { kind, ...strike, machine, bits: atRest ? bits : 0, readChance: onRead ? readChance : 0 };
}

function drawCrash(random: SeededRandom, { nodes, durationMs }: FaultPlanRequest, at: number): CrashEpisode {
  const downMs = random.logBetween(10, 15_000);
  const subset = {
    pageReached: random.next(),
    pageTorn: random.next(),
    sizeReached: random.next(),
    entryReached: random.next(),
  };
  return {
    kind: 'crash',
    at,
    until: Math.min(durationMs, at + downMs),
    count: random.pick([1, 1, 1, 2, nodes.length]),
    others: random.shuffled(nodes),
    during: random.pick([
      'sync',
      'sync',
      'sync',
      'write',
      'sync-directory',
      'sync-directory',
      'rename',
      'open',
      'remove',
    ]),
    downMs,
    outcome: random.pick([subset, subset, subset, totalPowerLoss, processCrash]),
  };
}

export function drawAmbush(random: SeededRandom, { at }: Span): AmbushEpisode {
  const forMs = random.logBetween(50, 15_000);
  return {
    kind: 'ambush',
    ...{ at, until: at + forMs, forMs },
    message: random.pick(moveMessages),
    passing: Math.floor(random.logBetween(1, 60)) - 1,
    victim: random.pick(['sender', 'receiver']),
    hit: random.pick(['crash', 'crash', 'partition', 'pause']),
    afterMs: random.logBetween(0.05, 100),
    outcome: random.pick([totalPowerLoss, processCrash]),
  };
}

/** The ambush lets few messages pass, because conditional accepts are rare beside other faults. It strikes soon, before the next step. */
function drawRoundAmbush(random: SeededRandom, span: Span): AmbushEpisode {
  const [message, passing, afterMs] = [random.pick(roundMessages), random.integer(0, 3), random.logBetween(0.01, 10)];
  return { ...drawAmbush(random, span), message, passing, afterMs };
}

function drawSpan(random: SeededRandom, durationMs: number): Span {
  const at = random.between(0, 0.8 * durationMs);
  return { at, until: Math.min(durationMs, at + random.logBetween(200, durationMs)) };
}

/** Draws rare frame faults on all links, or frequent ones on a few links, so that one replica misses what the others receive. */
function drawNoise(random: SeededRandom, request: FaultPlanRequest): Pick<NoiseEpisode, 'chance' | 'links'> {
  const links = drawPairs(random, request);
  return random.chance(0.5)
    ? { chance: random.logBetween(0.002, 0.3), links: undefined }
    : { chance: random.between(0.2, 0.95), links };
}

/** Draws a few directions, or all from one node, or all to one. Clients are sometimes included. */
function drawPairs(random: SeededRandom, { nodes, clients }: FaultPlanRequest): Direction[] {
  const all = random.chance(0.8) ? nodes : [...nodes, ...clients];
  const shape = random.pick(['few', 'from', 'to'] as const);
  const [one = '', ...others] = random.shuffled(all);
  const few = Array.from({ length: random.integer(1, nodes.length) }, () => random.shuffled(all));
  switch (shape) {
    case 'few':
      return few.map(([from = '', to = '']) => [from, to]);
    case 'from':
      return others.map((to) => [one, to]);
    case 'to':
      return others.map((from) => [from, one]);
  }
}

/** Draws every direction between two sides. Each client is on one of them. */
function drawPartition(random: SeededRandom, { nodes, clients }: FaultPlanRequest): Direction[] {
  const shuffled = random.shuffled(nodes);
  const cut = random.integer(1, nodes.length - 1);
  const side = new Set([...shuffled.slice(0, cut), ...clients.filter(() => random.chance(0.5))]);
  const all = [...nodes, ...clients];
  return all.flatMap((from) => all.filter((to) => side.has(from) !== side.has(to)).map((to): Direction => [from, to]));
}

function anyMachine(random: SeededRandom, { nodes, clients }: FaultPlanRequest): string {
  return random.pick([...nodes, ...nodes, ...clients]);
}

function signed(random: SeededRandom, amount: number): number {
  return random.chance(0.5) ? amount : -amount;
}
