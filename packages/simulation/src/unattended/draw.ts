/** The cluster and the incidents of one unattended run, drawn from its seed before it begins. */
import { nameOf } from '../cluster/simulated-cluster.ts';
import type { PlannedKind } from '../scenario/fault-plan.ts';
import { withFocus } from '../scenario/focus.ts';
import { drawOptions, type ScenarioOptions } from '../scenario/options.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';

/** The nodes' `--heal-after`. */
export const healAfterMs = 20_000;
export const scrubIntervalMs = 10_000;
/** All incidents begin and end within this time. Only deaths and rot have lasting effects. */
export const durationMs = 110_000;

export const incidentKinds = [
  'death',
  'outage',
  'disk-hang',
  'disk-slow',
  'disk-full',
  'bit-rot',
  'partition',
  'one-way-cut',
] as const;

export interface Incident {
  readonly kind: (typeof incidentKinds)[number];
  /** Virtual milliseconds from the beginning of the workload. */
  readonly at: number;
  readonly until: number;
  /** Names of founders. A server that has come in place of one stands for it. */
  readonly machines: readonly string[];
  /** For a hung or slow disk: true if only its syncs are affected. */
  readonly onlySyncs?: boolean;
  /** For a slow disk: how much longer each call takes. */
  readonly delayMs?: number;
  /** For a full disk: the bytes that are left. */
  readonly freeBytes?: number;
  /** For rot: the number of flipped bits. */
  readonly bits?: number;
}

interface Layout {
  readonly options: ScenarioOptions;
  /** The number of copies in every keyspace. */
  readonly copies: number;
  /** The rack of each founder. Empty if there are no racks. */
  readonly racks: readonly string[];
}

/** Returns everything that a seed decides in advance. */
export function drawRun(seed: number, without?: ReadonlySet<PlannedKind>): Layout & { readonly incidents: Incident[] } {
  const random = new SeededRandom(`${seed}/unattended`);
  const layout = drawLayout(random.fork('layout'));
  return { ...layout, incidents: drawIncidents(random.fork('incidents'), layout, without) };
}

/** Every write needs a majority of its owners, so every one that is acknowledged must survive. */
function drawLayout(random: SeededRandom): Layout {
  const shapes = [
    ...[3, 4, 4, 5].map((nodes) => ({ nodes, copies: 3, racks: '' })),
    ...['aabbcc', 'aabbccd'].map((racks) => ({ nodes: racks.length, copies: 3, racks })),
    ...[5, 7].map((nodes) => ({ nodes, copies: 5, racks: '' })),
  ];
  const { nodes, copies, racks } = random.pick(shapes);
  const drawn = drawOptions(random.fork('options'), 'unattended');
  const cluster = { ...drawn.cluster, nodes, partitions: random.pick([8, 8, 16]), repairIntervalMs: 60_000 };
  const keyspaces = drawn.keyspaces.map((keyspace) => ({ ...keyspace, replicas: copies }));
  const options = {
    ...drawn,
    cluster,
    keyspaces,
    leaps: [],
    workload: { ...drawn.workload, operations: 200, durationMs },
  };
  return { options: withFocus(options, 'death'), copies, racks: racks.split('') };
}

/** Each kind has its own random stream, so leaving one out changes no other. */
function drawIncidents(random: SeededRandom, layout: Layout, without?: ReadonlySet<PlannedKind>): Incident[] {
  const incidents = incidentKinds.flatMap((kind) => {
    const stream = random.fork(kind);
    const count = stream.pick(kind === 'death' || kind === 'outage' ? [0, 1, 1, 2] : [0, 0, 1, 2]);
    return without?.has(kind) === true ? [] : Array.from({ length: count }, () => drawIncident(kind, stream, layout));
  });
  return incidents.sort((a, b) => a.at - b.at);
}

function drawIncident(kind: Incident['kind'], random: SeededRandom, { options, racks }: Layout): Incident {
  const all = Array.from({ length: options.cluster.nodes }, (_, index) => nameOf(index + 1));
  const shuffled = random.shuffled(all);
  const [one, two] = [shuffled.slice(0, 1), shuffled.slice(0, 2)];
  const at = random.between(5000, durationMs - 3 * healAfterMs);
  // Half of the incidents are over before healing is due, and the others last well beyond that.
  const until = at + healAfterMs * (random.chance(0.5) ? random.between(0.05, 1.3) : random.between(1.8, 3));
  const span = { kind, at, until };
  switch (kind) {
    case 'death':
      return { ...span, until: at, machines: random.pick([one, one, two]) };
    case 'outage': {
      const rack = random.pick(['a', 'b', 'c']);
      const inRack = all.filter((_, index) => racks[index] === rack);
      return { ...span, machines: random.pick(racks.length > 0 ? [one, two, inRack, inRack] : [one, one, two]) };
    }
    case 'disk-hang':
      return { ...span, machines: random.pick([one, one, all]), onlySyncs: random.chance(0.5) };
    case 'disk-slow': {
      const delayMs = random.logBetween(10, 300);
      return { ...span, machines: random.pick([one, one, all]), onlySyncs: random.chance(0.5), delayMs };
    }
    case 'disk-full':
      // With some megabytes left a member refuses clients' writes, and can still store an epoch.
      return { ...span, machines: random.pick([one, two]), freeBytes: random.pick([0, 10_000, 10_000_000]) };
    case 'bit-rot':
      return { ...span, until: at, machines: one, bits: Math.round(random.logBetween(1, 20)) };
    case 'partition':
      return { ...span, machines: one };
    case 'one-way-cut':
      return { ...span, machines: two };
  }
}
