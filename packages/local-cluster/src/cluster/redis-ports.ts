/**
 * The ports for Redis clients. Each start of the cluster writes the first one into the data folder, so that a node that
 * is restarted or added in another terminal finds its own.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DataFolder } from './data-folder.ts';
import { LocalClusterError } from './errors.ts';
import { findFreePorts, isFree, row } from './ports.ts';

const fileOf = (folder: DataFolder): string => join(folder.path, 'redis-port');

/**
 * Throws `PORT_TAKEN`.
 * @param wanted the port of node 1, or undefined if the nodes serve no Redis clients
 * @param nodePorts the nodes' own ports, from node 1 to the last
 */
export async function chooseRedisPorts(
  folder: DataFolder,
  wanted: number | 'free' | undefined,
  nodePorts: readonly number[],
): Promise<void> {
  if (wanted === undefined) return rmSync(fileOf(folder), { force: true });
  const first = wanted === 'free' ? await findRow(nodePorts) : wanted;
  for (const port of row(first, nodePorts.length)) {
    if (!nodePorts.includes(port) && (await isFree(port))) continue;
    const holder = nodePorts.includes(port) ? 'a node of this cluster' : 'another program';
    const other = folder.commands.start({ redis: await findRow(nodePorts) });
    throw new LocalClusterError(
      'PORT_TAKEN',
      `port ${port} is taken by ${holder}: choose others, for example: ${other}`,
    );
  }
  writeFileSync(fileOf(folder), `${first}\n`);
}

/** Returns undefined if the cluster was started without Redis ports. */
export function redisPortOf(folder: DataFolder, number: number): number | undefined {
  return existsSync(fileOf(folder)) ? Number(readFileSync(fileOf(folder), 'utf8')) + number - 1 : undefined;
}

async function findRow(nodePorts: readonly number[]): Promise<number> {
  const ports = await findFreePorts(nodePorts.length);
  return ports.some((port) => nodePorts.includes(port)) ? findRow(nodePorts) : (ports[0] ?? 0);
}
