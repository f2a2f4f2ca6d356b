import type { MemberStatus } from '@kv/admin-client';

/**
 * Says why the cluster is not ready: names the first node that does not answer, or does not see a member alive.
 * Undefined when every node sees every member alive.
 */
export function whyNotReady(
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
