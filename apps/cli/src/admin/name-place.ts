/** `kv data-centre` and `kv rack` both change the cluster, and then the directory of `kv init`. */
import { join } from 'node:path';
import type { StatusView } from '@kv/node/formats';
import { defaultFolder, readCluster } from '../certificates/cluster-description.ts';
import type { ClusterFolder } from '../certificates/cluster-folder.ts';
import { usageError } from '../terminal/command-error.ts';
import { askMember } from './ask.ts';
import { findEndpoint } from './endpoint.ts';
import { findNode } from './find-node.ts';

interface Naming {
  readonly kind: keyof typeof paths;
  readonly name: string;
  readonly body: object;
}

interface Named<Answer> {
  readonly answer: Answer;
  /** The status before the change. */
  readonly status: StatusView;
  /** Undefined unless the directory of `kv init` is here, and belongs to this cluster. */
  readonly folder: ClusterFolder | undefined;
}

const paths = { 'data centre': '/v1/cluster/data-centres', rack: '/v1/cluster/racks' } as const;

/** Longer than the node waits for the voters, so that the command gets the node's answer instead of a timeout. */
const timeoutMs = 35_000;

/** @throws CommandError */
export async function namePlace<Answer>(
  { kind, name, body }: Naming,
  ca: string | undefined,
  kv: string,
): Promise<Named<Answer>> {
  if (['', '.', '..'].includes(name)) throw usageError(`a ${kind} cannot have the name "${name}"`);
  const endpoint = findEndpoint(ca);
  const node = await findNode(endpoint, kv);
  const path = `${paths[kind]}/${encodeURIComponent(name)}?timeout=30s`;
  const answer = (await askMember(endpoint, node.address, { method: 'PUT', path, body, timeoutMs })) as Answer;
  const [status, folder] = [node.status as StatusView, ca ?? defaultFolder];
  if (readCluster(join(folder, 'cluster.json'))?.topology.clusterId !== status.clusterId)
    return { answer, status, folder: undefined };
  const { ClusterFolder } = await import('../certificates/cluster-folder.ts');
  return { answer, status, folder: ClusterFolder.open(folder) };
}
