/** A bug that is put into every node from outside, to prove that the checkers would find it. */
import type { Replacements } from '../cluster/simulated-node.ts';
import type { KeyspaceKindName } from './scenarios.ts';

export interface PlantedBug extends Replacements {
  /** In kebab case, for the command line. */
  readonly name: string;
  /** What the node does wrong. */
  readonly wrong: string;
  /**
   * The kind of keyspace in which it shows, at least in the seeds that `promising-seeds.ts` selects; absent: any. Sought in scenarios that have it. Bugs of copies
   * that move are sought in `membership`, and there no others are.
   */
  readonly within?: KeyspaceKindName | 'membership';
}
