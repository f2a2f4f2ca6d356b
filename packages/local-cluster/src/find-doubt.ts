import type { MemberStatus } from '@kv/admin-client';

/**
 * Why the cluster is not whole yet: the first node that does not answer, or does not see a member alive.
 * Undefined when every node sees every member alive.
 */
export function findDoubt(
  members: readonly { readonly id: string; readonly name: string }[],
  statuses: ReadonlyMap<string, readonly MemberStatus[] | undefined>,
): string | undefined {
  for (const observer of members) {
    const status = statuses.get(observer.id);
    if (status === undefined) return `${observer.name} does not answer`;
    for (const member of members) {
      const state = status.find(({ id }) => id === member.id)?.state;
      if (state !== 'alive') return `${observer.name} sees ${member.name} ${state ?? 'nowhere'}`;
    }
  }
  return undefined;
}
