/** Answers to HTTP requests that change the topology. */
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import { majority } from '@kv/quorum';
import { Problem, withOutcome } from '../../../base/problem-details.ts';
import { headerJson } from '../keys/receipt-header.ts';

export type Decided = Extract<TopologyChangeResult, { readonly outcome: 'changed' }>;

/**
 * @param advice tells the client how to proceed if the outcome is unknown
 * @throws Problem or RequestError if the change was not made, or may not have been
 */
export function requireDecided(
  result: TopologyChangeResult,
  topology: ClusterNode['topology'],
  advice: string,
): Decided {
  switch (result.outcome) {
    case 'changed':
      return result;
    case 'refused':
      throw result.error;
    case 'unavailable':
      throw new Problem(
        'TOO_FEW_VOTERS',
        `${votersNeeded(topology)} can be reached; nothing was changed: bring a majority of them back`,
        withOutcome('rejected'),
      );
    case 'unknown':
      throw new Problem(
        'CHANGE_UNKNOWN',
        `the change may have been made, or may still be made: ${advice}`,
        withOutcome('unknown'),
      );
  }
}

function votersNeeded({ state: { voters, members } }: ClusterNode['topology']): string {
  const names = members.flatMap(({ id, name }) => (voters.includes(id) ? [name] : []));
  return `needed ${majority(voters.length)} of the voters ${names.join(', ')}, and fewer`;
}

/** The header that names the members which may not have heard of a change yet. */
export function behindHeader({ topology: { members }, behind }: Decided): { readonly 'kv-behind': string } | undefined {
  if (behind.length === 0) return undefined;
  return { 'kv-behind': headerJson(members.flatMap(({ id, name }) => (behind.includes(id) ? [name] : []))) };
}
