/** Measures the released clients and today's, and shows their figures side by side. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { connectWith } from '@kv/client-sdk';
import { unpackRelease } from '../upgrade/release.ts';
import { bestOf, type Comparison, type Figures, measures, rounded } from './judge.ts';
import { runSituation, type Situation } from './run-situation.ts';

const comparedVersions: readonly string[] = ['0.11.0', '0.12.0'];

/** By version. */
export type ReleasedClients = ReadonlyMap<string, typeof connectWith>;

export async function loadReleasedClients(folder: string): Promise<ReleasedClients> {
  const clients = new Map<string, typeof connectWith>();
  for (const version of comparedVersions) {
    await mkdir(join(folder, version));
    clients.set(version, (await unpackRelease(version, join(folder, version))).connectWith);
  }
  return clients;
}

export async function measureReleases(
  situation: Situation,
  clients: ReleasedClients,
  firstSeed: number,
): Promise<Comparison['released']> {
  const released: Record<string, Figures> = {};
  for (const [version, connect] of clients) released[version] = await measure(situation, firstSeed, connect);
  return released;
}

/** Returns the mean figures of a few seeds. @param connect default: today's client */
export async function measure(
  situation: Situation,
  firstSeed: number,
  connect: typeof connectWith = connectWith,
): Promise<Figures> {
  const { seeds = 2 } = situation;
  const runs: Figures[] = [];
  while (runs.length < seeds) runs.push(await runSituation(situation, connect, firstSeed + runs.length));
  const mean = (name: keyof Figures): number => runs.reduce((sum, run) => sum + run[name], 0) / runs.length;
  return {
    calls: mean('calls'),
    failed: mean('failed'),
    unknown: mean('unknown'),
    bytes: mean('bytes'),
    p99Ms: mean('p99Ms'),
  };
}

export function tableOf(comparison: Comparison): string {
  const { situation, released, present } = comparison;
  const row = (title: string, cells: readonly string[]): string =>
    title.padEnd(36) + cells.map((cell) => cell.padStart(11)).join('');
  const clients = Object.entries({ ...released, today: present });
  const limits = measures.map((each) => bestOf(comparison, each)?.limit);
  return [
    row(`${situation}, ${present.calls} calls`, ['failed', 'unknown', 'bytes', 'p99 ms']),
    ...clients.map(([name, figures]) =>
      row(
        `  ${name}`,
        measures.map((each) => rounded(figures[each])),
      ),
    ),
    row(
      '  limit',
      limits.map((limit) => (limit === undefined ? '-' : rounded(limit))),
    ),
  ].join('\n');
}
