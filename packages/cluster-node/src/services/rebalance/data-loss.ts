/** Finds the writes at `local-quorum` that a removal may lose, and words the refusal of a removal that lacks consent. */
import type { MovingRange, TopologyKeyspace, TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { Range } from '../../base/range.ts';
import { machinesOf } from '../../cluster/topology/machines.ts';
import { isLocalLevel, localMajoritiesAmong } from '../../cluster/topology/needed-owners.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';

/** The owners of this data centre may be the only ones with acknowledged writes of this keyspace. */
interface LocalRisk {
  readonly keyspace: TopologyKeyspace;
  readonly dataCentre: string;
}

/** The loss of a data centre affects hundreds of partitions, which would bury the rest of the message. */
const maxNamedPartitions = 16;

/**
 * Returns where the removal of the members `gone` may lose writes at `local-quorum`.
 *
 * The other owners that are down in the same data centre count as lost too, and so do places that are not filled yet.
 * @param ranges at least those in which the members have a part
 * @param isGivingUp true if whole data centres are removed, which is never routine
 */
export function localWritesAtRisk(
  state: TopologyState,
  ranges: readonly MovingRange[],
  gone: readonly string[],
  isDown: (member: string) => boolean,
  isGivingUp = false,
): LocalRisk[] {
  if ((state.elastic?.spread.length ?? 0) === 0) return [];
  const topology = new RingTopology(state);
  const machineOf = machinesOf(state);
  const removed = state.members.filter(({ id }) => gone.includes(id));
  const isOneMachine = (dataCentre: string): boolean => {
    const down = state.members.filter((member) => member.dataCentre === dataCentre && isDown(member.id));
    // The server that replaces a member has not started yet, and owns nothing.
    const owning = down.filter((member) => state.owners.includes(state.members.indexOf(member)));
    return new Set([...removed, ...owning].map(machineOf)).size === 1;
  };
  const centresAtRisk = (keyspace: TopologyKeyspace, { partition }: Range): string[] => {
    const { step } = topology.moveOf({ partition, keyspaceId: keyspace.id }) ?? {};
    // During a handover the writes of a place are still with its sender, if it has one.
    const holdersOf = (owner: string): (string | undefined)[] =>
      step?.phase === 'handing-over' && step.to === owner ? [owner, step.from] : [owner];
    const isLost = (owner: string): boolean =>
      isVacant(owner) || holdersOf(owner).some((holder) => holder === undefined || isDown(holder));
    const isRemoved = (owner: string): boolean => holdersOf(owner).some((holder = '') => gone.includes(holder));
    const places = topology.owners(keyspace, partition).length;
    return localMajoritiesAmong({ topology, keyspace, partition }, isLost).flatMap(({ dataCentre, replicas }) => {
      // A majority of the only data centre is a majority of all owners, which `losesNothing` judges.
      if (replicas.length === places || !replicas.some(isRemoved)) return [];
      // Otherwise a keyspace with 2 + 1 replicas could never heal, although few calls choose a local level there.
      const isTolerated = replicas.length === 1 && !isLocalLevel(keyspace.writeLevel) && isOneMachine(dataCentre);
      return isTolerated && !isGivingUp ? [] : [dataCentre];
    });
  };
  // Most ranges have the same owners as many others.
  const distinct = [
    ...new Map(ranges.map((range) => [JSON.stringify([range.keyspaceId, range.owners, range.step]), range])).values(),
  ];
  return state.keyspaces.flatMap((keyspace) => {
    const own = distinct.filter(({ keyspaceId }) => keyspaceId === keyspace.id);
    const centres = new Set(own.flatMap((range) => centresAtRisk(keyspace, range)));
    return Array.from(centres, (dataCentre) => ({ keyspace, dataCentre }));
  });
}

/** @param lost the ranges whose remaining copies may lack what a majority of all owners acknowledged */
export function dataLoss(
  { keyspaces, members }: TopologyState,
  gone: readonly string[],
  lost: readonly Range[],
  local: readonly LocalRisk[],
): RequestError {
  const names = members.flatMap(({ id, name }) => (gone.includes(id) ? [name] : [])).join(', ');
  const ranges = keyspaces.flatMap((keyspace) => {
    const partitions = lost.flatMap(({ partition, keyspaceId }) => (keyspaceId === keyspace.id ? [partition] : []));
    const more = partitions.length > maxNamedPartitions ? ` and ${partitions.length - maxNamedPartitions} more` : '';
    return partitions.length === 0
      ? []
      : [`${keyspace.name} (${partitions.slice(0, maxNamedPartitions).join(', ')}${more})`];
  });
  const inCentres = [...new Set(local.map(({ dataCentre }) => dataCentre))].map((centre) => {
    const named = local.flatMap(({ keyspace, dataCentre }) => (dataCentre === centre ? [keyspace.name] : []));
    return `the nodes that are down in ${centre} may be the only ones with writes at local-quorum of these keyspaces: ${named.join(', ')}`;
  });
  const tooFew = `without ${names} too few replicas are left of these partitions to know all that was acknowledged`;
  const reasons = [...inCentres, ...(ranges.length > 0 ? [`${tooFew}: ${ranges.join('; ')}`] : [])];
  const start = local.length > 0 ? 'the nodes that are down' : names;
  const remedy = `Start ${start} again, or accept the loss with --accept-data-loss, or with KV_ACCEPT_DATA_LOSS=true for kv join`;
  return new DataLoss(reasons.join('; and '), remedy);
}

class DataLoss extends RequestError {
  readonly reason: string;
  readonly remedy: string;

  constructor(reason: string, remedy: string) {
    super('DATA_LOSS', `${reason}. ${remedy}`);
    this.reason = reason;
    this.remedy = remedy;
  }
}

/**
 * Adds the moment up to which the survivors are complete to a refusal DATA_LOSS. Returns any other error as it is.
 * @param ms milliseconds since 1970, or undefined if the moment is not known
 */
export function withMoment(error: unknown, ms: number | undefined): unknown {
  if (!(error instanceof DataLoss) || ms === undefined) return error;
  // oxlint-disable-next-line no-restricted-globals -- it only formats a given time
  const moment = `${new Date(ms).toISOString().slice(0, 19)}Z`;
  const known = `The remaining replicas are known to be complete up to ${moment}`;
  return new DataLoss(`${error.reason}. ${known}`, error.remedy);
}
