/** Decides how many copies a restored keyspace gets, and in which data centres. */
import type { NewKeyspace } from '@kv/client-sdk';
import type { CopiesByCentre } from '@kv/cluster-node';
import { placesFor } from '@kv/wire/internal';
import type { BackedUpKeyspace } from '../targets/backup-document.ts';

/** The cluster that is restored to. */
export interface Destination {
  readonly members: readonly { readonly dataCentre?: string | undefined; readonly weight?: number }[];
  readonly keyspaces: readonly Pick<BackedUpKeyspace, 'name' | 'replicas' | 'dataCentres'>[];
}

export interface KeyspaceCopies {
  readonly replicas: NonNullable<NewKeyspace['replicas']>;
  /** In all data centres together. */
  readonly count: number;
  /** Data centres of the keyspace in which the cluster has no server. */
  readonly lacking: readonly string[];
}

/** The limit for one data centre, or for a keyspace without data centres. */
const maxReplicas = 7;

/**
 * A keyspace that is replaced keeps its present data centres: somebody may have moved it since the backup, for example for legal reasons.
 * Otherwise it gets those of the backup. No data centre gets more copies than it has servers.
 */
export function copiesFor(keyspace: BackedUpKeyspace, { members, keyspaces }: Destination): KeyspaceCopies {
  const present = keyspaces.find(({ name }) => name === keyspace.name);
  const wanted: CopiesByCentre = present?.dataCentres ?? keyspace.dataCentres ?? {};
  const serversIn = (centre: string): number => members.filter(({ dataCentre }) => dataCentre === centre).length;
  const lacking = Object.keys(wanted).filter((centre) => serversIn(centre) === 0);
  const spread = Object.entries(wanted)
    .filter(([centre]) => !lacking.includes(centre))
    .map(([centre, copies]) => [centre, Math.min(copies, serversIn(centre))] as const);
  if (spread.length > 0) {
    return {
      replicas: Object.fromEntries(spread),
      count: spread.reduce((sum, [, copies]) => sum + copies, 0),
      lacking,
    };
  }
  const servers = members.map((member) => ({ weight: 1, ...member }));
  // A witness keeps a copy that it has now.
  const places = Math.max(placesFor(keyspace.mode, servers), present?.replicas ?? 0);
  const count = Math.min(keyspace.replicas, places, members.length, maxReplicas);
  return { replicas: count, count, lacking };
}
