/** `npm run e2e -- clients`. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { loadReleasedClients, measure, measureReleases, type ReleasedClients, tableOf } from './compare.ts';
import { type Comparison, regressionsIn } from './judge.ts';
import { situations } from './situations.ts';
import { trades } from './trades.ts';

/** By situation and first seed. */
type Cache = Record<string, Comparison['released']>;

export async function clientsCommand(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', default: '' },
      seed: { type: 'string', default: '1' },
      cache: { type: 'string' },
    },
  });
  const seed = Number(values.seed);
  const chosen = situations.filter(({ name }) => name.includes(values.only));
  if (chosen.length === 0) return refuse(`--only needs a part of: ${situations.map(({ name }) => name).join(', ')}`);
  if (!Number.isSafeInteger(seed)) return refuse(`--seed needs an integer, got ${values.seed}`);

  await using folder = await makeTemporaryFolder();
  const cache = await readCache(values.cache);
  const regressions: string[] = [];
  let clients: ReleasedClients | undefined;
  for (const situation of chosen) {
    const key = `${situation.name}, seed ${seed}`;
    if (cache[key] === undefined) {
      clients ??= await loadReleasedClients(folder.path);
      cache[key] = await measureReleases(situation, clients, seed);
      if (values.cache !== undefined) await writeFile(values.cache, JSON.stringify(cache));
    }
    const comparison = { situation: situation.name, released: cache[key], present: await measure(situation, seed) };
    console.log(`${tableOf(comparison)}\n`);
    regressions.push(...regressionsIn(comparison, trades));
  }
  for (const line of regressions) console.error(line);
  return regressions.length === 0 ? 0 : 1;
}

async function readCache(file: string | undefined): Promise<Cache> {
  return file !== undefined && existsSync(file) ? (JSON.parse(await readFile(file, 'utf8')) as Cache) : {};
}

function refuse(message: string): number {
  console.error(message);
  return 2;
}
