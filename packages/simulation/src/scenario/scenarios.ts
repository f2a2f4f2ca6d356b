/** What can be simulated: which keyspaces there are in the cluster, and whether anything goes wrong. */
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
  /** Of each kind there is one keyspace; each gets as many of the operations as the others. */
  readonly keyspaces: readonly KeyspaceKindName[];
  /** Without faults no operation may fail. */
  readonly faults: boolean;
  /** The part of the seeds in which servers join and leave meanwhile. */
  readonly moving?: number;
  /** Whether some seeds have a focus, see `focus.ts`. */
  readonly hasFocus?: boolean;
}

/**
 * `mixed`: everything at once; in some seeds servers also join and leave. `membership`: as `mixed`, and they do so in every seed. `calm`:
 * no faults, and nobody joins or leaves. `centres`: two data centres, which are cut off from each other.
 */
export const scenarioNames = ['eventual', 'strong', 'siblings', 'mixed', 'calm', 'membership', 'centres'] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = {
  eventual: { keyspaces: ['eventual'], faults: true },
  strong: { keyspaces: ['strong'], faults: true },
  siblings: { keyspaces: ['siblings'], faults: true },
  mixed: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true, moving: 0.1 },
  calm: { keyspaces: ['eventual', 'strong', 'siblings'], faults: false },
  membership: { keyspaces: ['eventual', 'strong', 'siblings'], faults: true, moving: 1, hasFocus: true },
  centres: { keyspaces: ['centres'], faults: true },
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

/** Every promise that the keyspaces of a finished run can be held to. */
export function checkKeyspaces(histories: readonly KeyspaceHistory[], copies: readonly StoredCopy[]): Violation[] {
  return histories.flatMap((history) => {
    const own = copies.filter(({ keyspaceId }) => keyspaceId === history.keyspace.id);
    return kindOf(history.keyspace).check(history, own);
  });
}
