/** Draws the sites, their line and their outages for a seed of the scenario `centres`. */
import type { TopologyConfig } from '@kv/cluster-node';
import { optionsOf } from '../overload/draw.ts';
import type { ScenarioOptions } from '../scenario/options.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { Line } from '../world/network/sites.ts';
import { type Server, serversIn } from './site-cluster.ts';

/** In a `cut` the site goes on serving its own clients. In a `kill` all its nodes lose power, and in a `remnant` all but one. */
export interface Outage {
  readonly kind: 'cut' | 'kill' | 'remnant';
  readonly site: string;
  readonly forMs: number;
  /** If set, a node of another site loses power this long after the beginning, and starts again. */
  readonly crashAfterMs?: number | undefined;
}

export interface Loss {
  readonly site: string;
  /** The site is cut off for this time before it dies, so that it alone holds some writes. */
  readonly cutForMs: number;
  /** The command that the operator tries first, without consent to a loss of data. */
  readonly command: 'remove' | 'replace' | 'give-up';
}

export interface OutageSetup {
  readonly servers: Readonly<Record<string, number>>;
  /** The replicas in each site. A site without any is a witness. */
  readonly replicas: Readonly<Record<string, number>>;
  readonly line: Line;
  readonly sloppy: boolean;
  /** True if the cluster also has `default`, at `quorum`. */
  readonly hasDefault: boolean;
  readonly hintMaxAgeMs: number;
  readonly repairIntervalMs: number;
  readonly clockSpreadMs: number;
  readonly outages: readonly Outage[];
  /** If set, a node of this site dies after the outages, and a new one replaces it. */
  readonly replacedIn?: string | undefined;
  readonly loss: Loss;
}

/** The levels of `local` are `local-quorum`. Those of `chosen` are `quorum`, and its calls choose `local-quorum`. */
export const keyspaceIds = { local: 1, chosen: 2, default: 3 } as const;

const layouts: readonly OutageSetup['servers'][] = [
  { berlin: 3, paris: 3 },
  { berlin: 3, paris: 3 },
  { berlin: 3, paris: 2 },
  { berlin: 2, paris: 2 },
  { berlin: 4, paris: 1 },
  { berlin: 3, paris: 3, witness: 1 },
  { berlin: 2, paris: 2, witness: 1 },
  { berlin: 3, paris: 2, rome: 2 },
  { berlin: 2, paris: 2, rome: 2 },
];

/** Every third seed has the usual run with all kinds of faults instead, see `keyspaces/centres.ts`. */
export function hasSiteOutages(seed: number): boolean {
  return seed % 3 !== 0;
}

export function drawOutages(seed: number): OutageSetup {
  const random = new SeededRandom(`${seed}/site-outages`);
  const servers = random.pick(layouts);
  const sites = Object.keys(servers).filter((site) => site !== 'witness');
  const drawOutage = (kind: Outage['kind']): Outage => {
    const forMs = random.integer(16_000, 30_000);
    const site = random.pick(
      kind === 'remnant' ? sites.filter((each) => servers[each] !== 1) : [...sites, ...Object.keys(servers)],
    );
    return { kind, site, forMs, crashAfterMs: random.chance(0.25) ? random.integer(0, forMs + 5000) : undefined };
  };
  return {
    servers,
    replicas: Object.fromEntries(sites.map((site) => [site, Math.min(servers[site] ?? 0, random.pick([3, 3, 2]))])),
    line: {
      roundTripMs: random.pick([50, 100, 300, 600, random.integer(50, 600)]),
      bytesPerSecond: random.pick([undefined, 200_000, 50_000]),
    },
    sloppy: random.chance(0.5),
    hasDefault: random.chance(0.4),
    // With the short age, only repair brings a site its missed writes.
    hintMaxAgeMs: random.pick([1000, 3_600_000]),
    repairIntervalMs: random.pick([15_000, 15_000, 30_000, 60_000]),
    clockSpreadMs: random.pick([0, 100]),
    outages: random
      .shuffled<Outage['kind']>(['cut', random.pick(['kill', 'kill', 'remnant'] as const)])
      .map(drawOutage)
      .slice(0, random.fork('outages').pick([1, 1, 2])),
    replacedIn: random.chance(0.3) ? random.pick(sites.filter((site) => servers[site] !== 1)) : undefined,
    loss: {
      site: random.pick(sites),
      cutForMs: random.pick([0, 4000, 4000]),
      command: random.pick(['remove', 'replace', 'give-up'] as const),
    },
  };
}

/** The settings in the form that the reports of all scenarios have. */
export function outageOptions(seed: number, setup: OutageSetup): ScenarioOptions {
  const { replicas: centres, sloppy, hintMaxAgeMs, repairIntervalMs, clockSpreadMs } = setup;
  const { cluster, keyspaces, ...usual } = optionsOf(seed, { nodes: foundersOf(setup).length }, 'centres');
  const replicas = Object.values(centres).reduce((sum, count) => sum + count);
  return {
    ...usual,
    clockSpreadMs,
    cluster: { ...cluster, partitions: 8, hintMaxAgeMs, repairIntervalMs },
    keyspaces: keyspaces.map((each) => ({ ...each, replicas, centres, sloppy })),
  };
}

export function foundersOf({ servers, replicas }: OutageSetup): Server[] {
  return serversIn(servers).map((server) => (server.site in replicas ? server : { ...server, weight: 0.01 }));
}

export function keyspacesOf({ replicas, sloppy, hasDefault }: OutageSetup): TopologyConfig['keyspaces'] {
  const levels = { readLevel: 'local-quorum', writeLevel: 'local-quorum' } as const;
  return [
    { id: keyspaceIds.local, name: 'local', replicas, sloppy, ...levels, changesKeptMs: 3_600_000 },
    { id: keyspaceIds.chosen, name: 'chosen', replicas, sloppy },
    ...(hasDefault ? [{ id: keyspaceIds.default, name: 'default', replicas: 3 }] : []),
  ];
}
