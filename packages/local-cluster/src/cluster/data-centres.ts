/** The data centres of a local cluster. They are only names: all nodes run on this machine, without a delay between them. */
import type { DataFolder } from './data-folder.ts';
import { LocalClusterError } from './errors.ts';
import { clusterLimits } from './limits.ts';

/** The number of nodes, by the name of the data centre. */
export type NodesByCentre = Readonly<Record<string, number>>;

type Located = readonly { readonly dataCentre?: string | undefined }[];

const nameForm = /^[a-z][\w-]{0,63}$/i;

/** Reads a list such as `berlin=3,paris=3`. Throws `INVALID_OPTION`. */
export function parseDataCentres(text: string): NodesByCentre {
  const entries = text.split(',').map((entry) => /^([^=]+)=(\d+)$/.exec(entry.trim()));
  const counts = new Map(entries.flatMap((entry) => (entry ? [[entry[1] as string, Number(entry[2])] as const] : [])));
  if (counts.size === entries.length) return Object.fromEntries(counts);
  const needs = '--data-centres needs different names with their numbers of nodes, such as berlin=3,paris=3';
  throw new LocalClusterError('INVALID_OPTION', `${needs}, got ${JSON.stringify(text)}`);
}

/** Returns the data centre of each node. Throws `INVALID_OPTION`. */
export function listDataCentres(counts: NodesByCentre): string[] {
  const entries = Object.entries(counts ?? {});
  const { from, to } = clusterLimits.nodes;
  const total = entries.reduce((sum, [, count]) => sum + count, 0);
  const areValid = entries.every(([name, count]) => nameForm.test(name) && Number.isInteger(count) && count >= 1);
  if (areValid && total >= from && total <= to) {
    return entries.flatMap(([name, length]) => Array.from({ length }, () => name));
  }
  const names =
    'a data centre needs at least one node, and a name of letters, digits, "-" and "_" that begins with a letter';
  throw new LocalClusterError(
    'INVALID_OPTION',
    `${names}; the total must not exceed ${to} nodes, got ${JSON.stringify(counts)}`,
  );
}

/** Leaves out the members without a data centre. */
export function countByCentre(members: Located): NodesByCentre {
  const counts = new Map<string, number>();
  for (const { dataCentre } of members) {
    if (dataCentre !== undefined) counts.set(dataCentre, (counts.get(dataCentre) ?? 0) + 1);
  }
  return Object.fromEntries(counts);
}

/** Returns the data centre for a new node: the first of those with the fewest nodes. */
export function smallestCentre(members: Located): string | undefined {
  return Object.entries(countByCentre(members)).sort(([, a], [, b]) => a - b)[0]?.[0];
}

/** The numbers may differ, because nodes may have joined or left since the first start. Throws `NODES_DIFFER`. */
export function requireSameCentres(folder: DataFolder, members: Located, wanted: NodesByCentre): void {
  const namesIn = (counts: NodesByCentre): string => Object.keys(counts).sort().join(', ');
  const found = namesIn(countByCentre(members));
  if (found === namesIn(wanted)) return;
  const holds = `${folder.path} holds a cluster ${found === '' ? 'without data centres' : `in ${found}`}`;
  throw new LocalClusterError(
    'NODES_DIFFER',
    `${holds}: choose another directory: ${folder.commands.startElsewhere()}`,
  );
}
