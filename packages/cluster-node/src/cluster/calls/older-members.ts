/** Finds the members that a feature of a newer release must wait for. */
import type { TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { Handshake } from './handshake.ts';

export interface OlderMembersParts {
  readonly handshake: Pick<Handshake, 'lastReleaseOf'>;
  readonly topology: () => { readonly state: TopologyState };
}

/** Returns a member whose last hello named an earlier release. A member that has not said hello yet does not count. */
function memberBefore(
  { handshake, topology }: OlderMembersParts,
  release: number,
): TopologyState['members'][number] | undefined {
  return topology().state.members.find(({ id }) => (handshake.lastReleaseOf(id) ?? release) < release);
}

/**
 * @param feature names it for the user
 * @throws RequestError MEMBERS_TOO_OLD
 */
export function requireRelease(parts: OlderMembersParts, release: number, feature: string): void {
  const older = memberBefore(parts, release);
  if (older === undefined) return;
  const found = `${feature} needs release 0.${release}.0 on all nodes, but ${older.name} runs an earlier one`;
  throw new RequestError('MEMBERS_TOO_OLD', `${found}: finish the upgrade first`);
}
