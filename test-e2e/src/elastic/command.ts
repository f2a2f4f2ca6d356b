/** `npm run e2e -- elastic`. */
import { parseArgs } from 'node:util';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { type KilledMovers, killMovers, type KillOptions, phases, roles } from './kill-movers.ts';

type Run = Pick<KillOptions, 'values' | 'valueBytes' | 'journeys'>;

/** Longer than that nobody may have to wait for a key. */
const longestWaitMs = 5000;

export async function elasticCommand(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({ args: [...args], options: { quick: { type: 'boolean', default: false } } });
  const folder = await makeTemporaryFolder();
  console.log(`the data and the logs of the nodes are in ${folder.path}`);
  const say = (line: string): void => console.log(line);
  const found = await killMovers({ ...(values.quick ? quick : long), data: folder.path, say });
  console.log(JSON.stringify(found, undefined, 1));
  if (!isWhole(found)) return 1;
  await folder[Symbol.asyncDispose]();
  return 0;
}

function isWhole(found: KilledMovers): boolean {
  return found.violations.length === 0 && found.lostValues === 0 && found.longestWaitMs <= longestWaitMs;
}

const quick: Run = { values: 1000, valueBytes: 1000, journeys: [{ role: 'partner', phase: 'handing-over' }] };
const long: Run = {
  ...{ values: 5000, valueBytes: 10_000 },
  journeys: roles.flatMap((role) => phases.map((phase) => ({ role, phase }))),
};
