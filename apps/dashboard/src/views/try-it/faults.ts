/**
 * The starter knows a fault at once, and the cluster needs seconds to notice the fault or its end. "Try it" counts a node as
 * faulty while either of them says so. So its banner and its card of the nodes agree.
 */
import type { Status, TryItNode } from '../../api/types.ts';
import type { Member } from '../../cluster/members.ts';

/** `slow`: its process runs, and it has missed an answer. Requests may still succeed on it. */
export interface JudgedNode extends Omit<TryItNode, 'state'> {
  readonly state: TryItNode['state'] | 'slow';
}

export function isFaulty({ state, isDiskHung }: JudgedNode): boolean {
  return state !== 'running' || isDiskHung === true;
}

/** Returns the members, with those as silent that the cluster still takes for up. */
export function withStarterFaults(members: readonly Member[], nodes: readonly TryItNode[]): Member[] {
  const faulty = new Set(nodes.filter(isFaulty).map(({ name }) => name));
  return members.map((member) =>
    member.state === 'up' && faulty.has(member.name) ? { ...member, state: 'silent' } : member,
  );
}

/** The cluster cannot tell a node that is starting from one that has stopped, so this replaces its advice about such a node. */
export function withStarterAdvice(status: Status, nodes: readonly TryItNode[]): Status {
  const { healing } = status;
  if (healing === undefined) return status;
  const members = healing.members.map((down) => {
    const node = nodes.find(({ name }) => name === down.name);
    if (node?.state === 'starting') return { ...down, because: 'it is starting' };
    return node && !isFaulty(node) ? { ...down, because: 'its process runs, but does not answer yet' } : down;
  });
  return { ...status, healing: { ...healing, members } };
}

/** Returns the nodes that are members, with those as slow that the cluster doubts, and those as starting that it has not yet taken back. */
export function withClusterFaults(nodes: readonly TryItNode[], members: readonly Member[]): JudgedNode[] {
  return nodes.flatMap((node): JudgedNode | [] => {
    const member = members.find(({ name }) => name === node.name);
    if (member === undefined) return [];
    if (member.state === 'up' || isFaulty(node)) return node;
    return { ...node, state: member.state === 'silent' || member.state === 'suspect' ? 'slow' : 'starting' };
  });
}
