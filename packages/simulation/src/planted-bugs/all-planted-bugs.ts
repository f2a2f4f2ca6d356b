/** Every bug that can be planted, by name. */
import * as atomic from './atomic-bugs.ts';
import * as caughtUp from './caught-up-bugs.ts';
import * as centres from './centre-bugs.ts';
import * as conditionalAccepts from './conditional-accept-bugs.ts';
import * as contexts from './context-bugs.ts';
import * as erasure from './erasure-bugs.ts';
import * as eventual from './eventual-bugs.ts';
import * as growth from './growth-bugs.ts';
import * as healing from './healing-bugs.ts';
import * as hedging from './hedging-bugs.ts';
import * as links from './link-bugs.ts';
import * as manyKeys from './many-keys-bugs.ts';
import * as membership from './membership-bugs.ts';
import * as mixed from './mixed-bugs.ts';
import * as oneWrite from './one-write-bugs.ts';
import * as order from './order-bugs.ts';
import * as overload from './overload-bugs.ts';
import * as pages from './page-bugs.ts';
import type { PlantedBug } from '../scenario/planted-bug.ts';
import { type ScenarioName, scenarios } from '../scenario/scenarios.ts';
import * as replacements from './replacement-bugs.ts';
import * as scheduler from './scheduler-bugs.ts';
import * as sdk from './sdk-bugs.ts';
import * as sharedGets from './shared-get-bugs.ts';
import * as shop from './shop-bugs.ts';
import * as siblings from './sibling-bugs.ts';
import * as slowReads from './slow-read-bugs.ts';
import * as splits from './split-bugs.ts';
import * as storage from './storage-bugs.ts';
import * as strong from './strong-bugs.ts';
import * as feed from './feed-bugs.ts';
import * as strongWatch from './strong-watch-bugs.ts';
import * as watch from './watch-bugs.ts';

export const plantedBugs: readonly PlantedBug[] = [
  ...Object.values(storage),
  ...Object.values(sdk),
  ...showing('eventual', eventual),
  ...showing('eventual', manyKeys),
  ...showing('eventual', slowReads),
  ...showing('watch', watch),
  ...showing('watch', feed),
  ...showing('strong-watch', strongWatch),
  ...showing('siblings', siblings),
  ...showing('siblings', contexts).map((bug) => ({ ...bug, needsShortContexts: true })),
  ...showing('strong', strong),
  ...showing('strong', conditionalAccepts),
  ...showing('strong', sharedGets),
  ...showing('mixed', mixed),
  ...showing('membership', membership),
  ...showing('membership', splits).map((bug) => ({ ...bug, needsSplits: true })),
  ...showing('atomic', atomic),
  ...showing('atomic', oneWrite).map((bug) => ({ ...bug, needsOneCopy: true })),
  ...showing('unattended', healing),
  ...showing('replacement', replacements),
  ...showing('collections', shop),
  ...showing('overload', overload),
  ...showing('overload', order),
  ...showing('recovery', scheduler),
  ...showing('maintenance', caughtUp),
  ...showing('restore', pages),
  ...showing('centres', centres),
  ...showing('latency', hedging),
  ...showing('links', links),
  ...showing('years', growth),
  ...showing('erasure', erasure),
].sort((a, b) => (a.name < b.name ? -1 : 1));

/** @param bugs a module that exports only planted bugs */
function showing(
  within: NonNullable<PlantedBug['within']>,
  bugs: Readonly<Record<string, PlantedBug>>,
): readonly PlantedBug[] {
  return Object.values(bugs).map((bug) => ({ ...bug, within }));
}

/** Returns the bugs that a scenario searches for. */
export function bugsWithin(scenario: ScenarioName): readonly PlantedBug[] {
  const { keyspaces } = scenarios[scenario];
  const hasOwnBugs = [
    'watch',
    'strong-watch',
    'membership',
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
  ].includes(scenario);
  if (hasOwnBugs) return plantedBugs.filter(({ within }) => within === scenario);
  return plantedBugs.filter(({ within }) => within === undefined || [scenario, ...keyspaces].includes(within));
}

export function plantedBug(name: string | undefined): PlantedBug | undefined {
  return plantedBugs.find((bug) => bug.name === name);
}
