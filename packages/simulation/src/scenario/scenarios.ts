/** A scenario defines the cluster's keyspaces, and whether there are faults. */
import { orderedScans } from '../checkers/ordered-scans.ts';
import type { KeyspaceHistory, StoredCopy, Violation } from '../history/history.ts';
import { centres } from '../keyspaces/centres.ts';
import { eventual } from '../keyspaces/eventual.ts';
import type { KeyspaceKind } from '../keyspaces/keyspace-kind.ts';
import { siblings } from '../keyspaces/siblings.ts';
import { strong } from '../keyspaces/strong.ts';
import type { KeyspaceOptions, Surroundings } from '../options/keyspace-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';

export type KeyspaceKindName = 'eventual' | 'strong' | 'siblings' | 'centres';
const keyspaceKinds: Readonly<Record<KeyspaceKindName, KeyspaceKind>> = { eventual, strong, siblings, centres };

export interface Scenario {
  /** The cluster has one keyspace of each kind. They get equal shares of the operations. */
  readonly keyspaces: readonly KeyspaceKindName[];
  /** True if the scenario has faults. Without faults, no operation may fail. */
  readonly faults: boolean;
  /** True if half of the clients are the real SDK. A run with a planted bug has them only if the bug is in the SDK. */
  readonly hasSdk?: boolean;
  /** The share of seeds with watchers, see `watches/`. */
  readonly watched?: number;
  /** True if one member sends watchers no signals while there are faults, see `watches/watch-witness.ts`. */
  readonly hasSilentMember?: boolean;
  /** The share of seeds in which nodes are lost while a watcher is away, see `lost-nodes.ts`. */
  readonly losesNodes?: number;
  /** The share of seeds in which servers join and leave. */
  readonly moving?: number;
  /** The share of those seeds in which nodes join on a shared host. Seeds with wrong clocks have no such joins. */
  readonly sharing?: number;
  /** The share of seeds in which the partitions split, see `split-plan.ts`. */
  readonly splitting?: number;
  /** True if some seeds have a focus, see `focus.ts`. */
  readonly hasFocus?: boolean;
  /** The share of seeds that begin with one copy, see `one-copy.ts`. */
  readonly oneCopy?: number;
  /** The share of seeds with transfers and atomic reads, see `bank/`. */
  readonly bank?: number;
  /**
   * True if some seeds rename keyspaces, use the condition `absent-since`, and test a lock with wrong clocks. A run
   * with a planted bug does so only if the bug needs it.
   */
  readonly hasRareUses?: boolean;
  /**
   * True if even sibling contexts with few entries are trimmed. In a run with a planted bug, this applies only if the bug needs it.
   */
  readonly hasShortContexts?: boolean;
}

/**
 * - `mixed`: eventual, strong and siblings keyspaces at once. In some seeds servers also join and leave.
 * - `membership`: like `mixed`, and servers join and leave in every seed. Some nodes join beside others. In most seeds the partitions split.
 * - `watch`: an eventual keyspace with watchers. In some seeds servers join and leave.
 * - `strong-watch`: a strong keyspace with watchers, who do not hear from one member until the faults are over.
 * - `calm`: no faults, and no changes of members.
 * - `centres`: distant data centres that are cut off. Most seeds have their own run with outages of sites, see `centres/`.
 * - `atomic`: mainly the bank. In some seeds servers join and leave.
 * - `unattended`: the keyspaces of `mixed`, in a cluster that must heal itself. It has its own run, see `unattended/`.
 * - `replacement`: the run of `unattended` without healing. An operator replaces two servers that are cut off, and these return.
 * - `collections`: a shop on `@kv/collections`. It has its own run, see `shop/`.
 * - `overload`: nodes with processors, and more work than they can do. It has its own run, see `overload/`.
 * - `recovery`: such nodes catch up or join, while they are idle and while they are overloaded. See `recovery/`.
 * - `maintenance`: the next node goes down as soon as all say that they have caught up. See `maintenance/`.
 * - `restore`: a client sends pages while nodes fail, a server joins, and the partitions split. See `restore/`.
 * - `latency`: a light load beside one node that pauses, restarts or is slow. See `latency/`.
 * - `timestamps`: clients with a late reading of the time take turns in writing a key. See `timestamps/`.
 * - `scaling`: the autoscaler sizes a cluster in three zones, while moves stall and its leader crashes. See `scaling/`.
 * - `links`: the nodes have the connections of real nodes, which are forgotten, cut or too narrow. See `links/`.
 * - `years`: servers, keyspaces and tokens come and go by the hundred, and nothing may grow. See `years/`.
 * - `erasure`: values die during crashes, moves and wrong clocks, and the disks are searched for them. See `erasure/`.
 */
export const scenarioNames = [
  'eventual',
  'strong',
  'siblings',
  'mixed',
  'calm',
  'membership',
  'watch',
  'strong-watch',
  'centres',
  'atomic',
  'unattended',
  'replacement',
  'collections',
  'overload',
  'recovery',
  'maintenance',
  'restore',
  'latency',
  'timestamps',
  'scaling',
  'links',
  'years',
  'erasure',
] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = {
  eventual: { keyspaces: ['eventual'], faults: true, hasSdk: true },
  strong: { keyspaces: ['strong'], faults: true, hasSdk: true },
  siblings: { keyspaces: ['siblings'], faults: true, hasSdk: true, hasShortContexts: true },
  mixed: {
    keyspaces: ['eventual', 'strong', 'siblings'],
    faults: true,
    hasSdk: true,
    moving: 0.1,
    splitting: 0.2,
    watched: 0.5,
    bank: 0.3,
    hasRareUses: true,
  },
  watch: { keyspaces: ['eventual'], faults: true, moving: 0.3, splitting: 0.3, watched: 1, losesNodes: 0.3 },
  'strong-watch': { keyspaces: ['strong'], faults: true, splitting: 0.3, watched: 1, hasSilentMember: true },
  calm: { keyspaces: ['eventual', 'strong', 'siblings'], faults: false },
  membership: {
    keyspaces: ['eventual', 'strong', 'siblings'],
    faults: true,
    hasSdk: true,
    moving: 1,
    sharing: 0.5,
    splitting: 0.6,
    watched: 0.5,
    bank: 0.3,
    hasRareUses: true,
    hasFocus: true,
    hasShortContexts: true,
  },
  centres: { keyspaces: ['centres'], faults: true, hasSdk: true },
  recovery: { keyspaces: ['eventual'], faults: true },
  maintenance: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
  restore: { keyspaces: ['eventual'], faults: true },
  latency: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
  timestamps: { keyspaces: ['eventual'], faults: true },
  scaling: { keyspaces: ['eventual', 'strong'], faults: true },
  links: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
  years: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
  erasure: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
  overload: { keyspaces: ['eventual', 'strong'], faults: true },
  atomic: { keyspaces: ['strong'], faults: true, moving: 0.2, splitting: 0.3, hasFocus: true, bank: 1, oneCopy: 0.3 },
  collections: { keyspaces: ['strong'], faults: true, oneCopy: 0.3 },
  replacement: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
  unattended: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true },
};

export function drawKeyspaces(name: ScenarioName, random: SeededRandom, surroundings: Surroundings): KeyspaceOptions[] {
  return scenarios[name].keyspaces.map((kind, index) => {
    return { id: index + 1, ...keyspaceKinds[kind].draw(random.fork(kind), surroundings) };
  });
}

export function kindOf({ name }: KeyspaceOptions): KeyspaceKind {
  const kind = Object.entries(keyspaceKinds).find(([kindName]) => kindName === name);
  if (kind === undefined) throw new TypeError(`there is no kind of keyspace ${name}`);
  return kind[1];
}

/** Runs the checks of every keyspace of a finished run. */
export function checkKeyspaces(histories: readonly KeyspaceHistory[], copies: readonly StoredCopy[]): Violation[] {
  return histories.flatMap((history) => {
    const own = copies.filter(({ keyspaceId }) => keyspaceId === history.keyspace.id);
    return [...kindOf(history.keyspace).check(history, own), ...orderedScans(history.scans)];
  });
}
