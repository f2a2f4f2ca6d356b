/** Warns before a button costs the quorum. */
import { formatNames, plural } from '../../base/format.ts';
import { isFaulty, type JudgedNode } from './faults.ts';

export interface QuorumWarning {
  readonly tone: 'warning' | 'bad';
  readonly headline: string;
  readonly advice: string;
}

/**
 * With several data centres the demo load needs a quorum in only one, so the warning is about the one that has the most nodes running.
 * @param nodes the nodes that belong to the cluster
 * @returns undefined if the quorum survives the next fault
 */
export function quorumWarningOf(nodes: readonly JudgedNode[], replicas: number): QuorumWarning | undefined {
  const running = (group: readonly JudgedNode[]): number => group.filter((node) => !isFaulty(node)).length;
  const [best = [], other] = byDataCentre(nodes).sort((a, b) => running(b) - running(a));
  return warningIn(best, other === undefined ? replicas : Math.min(replicas, best.length));
}

export function byDataCentre<Node extends JudgedNode>(nodes: readonly Node[]): Node[][] {
  const names = new Set(nodes.map(({ dataCentre }) => dataCentre));
  return [...names].map((name) => nodes.filter(({ dataCentre }) => dataCentre === name));
}

function warningIn(members: readonly JudgedNode[], replicas: number): QuorumWarning | undefined {
  const faulty = members.filter(isFaulty);
  const quorum = Math.floor(replicas / 2) + 1;
  const spare = replicas - quorum - faulty.length;
  if (spare > 0) return undefined;
  const rule = `A quorum is ${quorum} of ${plural(replicas, 'replica')}.`;
  const advice = faulty.length === 0 ? rule : `${rule} First ${formatNames(faulty.map(remedyFor))}.`;
  // With more nodes than replicas, a key need not be on the faulty ones.
  const isEveryKey = members.length <= replicas;
  if (spare === 0) {
    const headline = isEveryKey
      ? 'One more fault will break the quorum.'
      : 'One more fault can break the quorum of some keys.';
    return { tone: 'warning', headline, advice };
  }
  const slow = faulty.filter(({ state }) => state === 'slow').map(({ name }) => name);
  if (spare + slow.length >= 0) {
    const headline = `The quorum is at risk, because ${formatNames(slow)} ${slow.length === 1 ? 'is' : 'are'} slow to answer.`;
    return { tone: 'warning', headline, advice };
  }
  const headline = isEveryKey ? 'The quorum is lost, so requests fail.' : 'Some keys may have lost their quorum.';
  return { tone: 'bad', headline, advice };
}

function remedyFor({ name, state }: JudgedNode): string {
  if (state === 'running') return `resume the disk of ${name}`;
  return state === 'stopped' ? `start ${name}` : `wait for ${name}`;
}
