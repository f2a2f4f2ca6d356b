/** Keyspaces with a number of copies for each data centre, in the place of one number for all. */
import type { Copies } from '@kv/hash-ring';
import type { DataCentreCopies, Elastic, TopologyKeyspace, TopologyState } from '@kv/wire';
import { copiesWanted, isVacant } from './places.ts';
import type { Topology } from './topology.ts';

/** Copies by the name of the data centre. */
export type CopiesByCentre = Exclude<Copies, number>;

export type MemberLocations = readonly { readonly dataCentre?: string | undefined }[];

/** A keyspace as people are told of it. */
export interface KeyspaceView extends TopologyKeyspace {
  /** How many of its replicas are in each data centre; absent where they are not counted so. */
  readonly dataCentres?: CopiesByCentre;
}

/** In all data centres together: more answers would not fit into a receipt. */
const maxCopies = 12;

/** How many copies the keyspace is to have in each data centre; `undefined`: they are not counted so. */
export function centresOf(
  { elastic }: TopologyState,
  { id }: Pick<TopologyKeyspace, 'id'>,
): CopiesByCentre | undefined {
  const own = elastic?.spread.filter(({ keyspaceId }) => keyspaceId === id) ?? [];
  return own.length === 0 ? undefined : Object.fromEntries(own.map(({ dataCentre, copies }) => [dataCentre, copies]));
}

/** How many copies its data is to have. */
export function copiesOf(state: TopologyState, keyspace: TopologyKeyspace): Copies {
  return centresOf(state, keyspace) ?? copiesWanted(state, keyspace);
}

export function countCopies(copies: Copies): number {
  return typeof copies === 'number' ? copies : Object.values(copies).reduce((sum, each) => sum + each, 0);
}

/** Of several keyspaces, the copies to balance on the ring that they share: those of the one that has most. */
export function maxCopiesOf(all: readonly Copies[]): Copies {
  return all.reduce((max, copies) => (countCopies(copies) > countCopies(max) ? copies : max), 1);
}

/** The same for equal copies. */
export function nameOfCopies(copies: Copies): number | string {
  return typeof copies === 'number' ? copies : JSON.stringify(Object.entries(copies).sort());
}

export function withCentres(elastic: Elastic, keyspaceId: number, copies: Copies): Elastic {
  const others = elastic.spread.filter((each) => each.keyspaceId !== keyspaceId);
  const own = Object.entries(typeof copies === 'number' ? {} : copies);
  const named = own.map(([dataCentre, count]): DataCentreCopies => ({ keyspaceId, dataCentre, copies: count }));
  return { ...elastic, spread: [...others, ...named] };
}

export function viewKeyspace(state: TopologyState, keyspace: TopologyKeyspace): KeyspaceView {
  const dataCentres = centresOf(state, keyspace);
  return dataCentres === undefined ? keyspace : { ...keyspace, dataCentres };
}

/**
 * The owners of a partition in one data centre. A place that nobody fills counts where one is missing, so that a member that is gone for
 * good does not make a majority of fewer.
 */
export function ownersInDataCentre(
  dataCentre: string,
  topology: Topology,
  keyspace: TopologyKeyspace,
  partition: number,
): readonly string[] {
  const owners = topology.owners(keyspace, partition);
  const present = owners.filter((owner) => topology.member(owner)?.dataCentre === dataCentre);
  const missing = (centresOf(topology.state, keyspace)?.[dataCentre] ?? 0) - present.length;
  return [...present, ...owners.filter(isVacant).slice(0, Math.max(0, missing))];
}

/** Those of the members that are in other data centres than this one, together with the others that are there. */
export function groupByRemoteCentre(
  home: string | undefined,
  topology: Topology,
  members: readonly string[],
): string[][] {
  const groups = new Map<string, string[]>();
  for (const member of members) {
    const dataCentre = topology.member(member)?.dataCentre;
    if (dataCentre === undefined || dataCentre === home) continue;
    groups.set(dataCentre, [...(groups.get(dataCentre) ?? []), member]);
  }
  return [...groups.values()];
}

/** One sentence for everything that is wrong. */
export function centreProblems(
  name: string,
  copies: CopiesByCentre,
  members: MemberLocations,
  maxPerCentre: number,
): string[] {
  const problems = Object.entries(copies).flatMap(([dataCentre, count]) => {
    const max = Math.min(maxPerCentre, members.filter((member) => member.dataCentre === dataCentre).length);
    if (max === 0) return [`keyspace ${name} cannot have replicas in ${dataCentre}: no member is in this data centre`];
    if (Number.isInteger(count) && count >= 1 && count <= max) return [];
    return [`keyspace ${name} must have 1 to ${max} replicas in ${dataCentre}, got ${count}`];
  });
  if (problems.length > 0) return problems;
  const sum = countCopies(copies);
  return sum >= 1 && sum <= maxCopies ? [] : [`keyspace ${name} must have 1 to ${maxCopies} replicas, got ${sum}`];
}
