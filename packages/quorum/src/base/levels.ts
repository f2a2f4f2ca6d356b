/** How many of the N replicas of a key must answer: R for reads, W for writes (Dynamo §4.5), as a number or by name. */
import { checkAtLeast } from './arguments.ts';
import { QuorumError } from './errors.ts';

/**
 * The names are Cassandra's. In a keyspace without copies by data centre, `local-one` is `one`, and `local-quorum` and
 * `each-quorum` are `quorum`.
 */
export const consistencyLevels = [
  'one',
  'two',
  'three',
  'quorum',
  'all',
  'local-one',
  'local-quorum',
  'each-quorum',
] as const;

export type ConsistencyLevel = (typeof consistencyLevels)[number];

/** The quorum of a request: a number or a level. If neither is given, the quorum is a majority. */
export interface RequestedQuorum {
  /** The parameter name that error messages use for `number`. */
  readonly name: 'r' | 'w';
  readonly number?: number | undefined;
  readonly level?: ConsistencyLevel | undefined;
}

export function isConsistencyLevel(text: string): text is ConsistencyLevel {
  return (consistencyLevels as readonly string[]).includes(text);
}

/** Returns the smallest count above half of n. Any two sets of that size share a member. */
export function majority(n: number): number {
  checkAtLeast('the number of replicas', n, 0, 'INVALID_QUORUM');
  return Math.floor(n / 2) + 1;
}

/**
 * How many of n replicas must answer.
 * @throws QuorumError INVALID_QUORUM if the count is not in 1..n, or if both a number and a level are given
 */
export function answersNeeded({ name, number, level }: RequestedQuorum, n: number): number {
  if (level === undefined) return checkedQuorum(name, number, n);
  if (number !== undefined) {
    throw new QuorumError('INVALID_QUORUM', `${name} and level exclude each other, got ${number} and ${level}`);
  }
  if (!isConsistencyLevel(level)) {
    const names = consistencyLevels.join(', ');
    throw new QuorumError('INVALID_QUORUM', `level must be one of ${names}, got ${JSON.stringify(String(level))}`);
  }
  const needed = level === 'all' ? n : (fixedAnswers[level] ?? majority(n));
  if (needed >= 1 && needed <= n) return needed;
  throw new QuorumError('INVALID_QUORUM', `the level ${level} needs ${needed} replicas, the keyspace has ${n}`);
}

/**
 * The number of replies that a request asked for, checked against N.
 * @param name the parameter's name in the error message
 * @throws QuorumError INVALID_QUORUM if `requested` is not an integer in 1..n
 */
export function checkedQuorum(name: string, requested: number | undefined, n: number): number {
  const needed = requested ?? majority(n);
  if (Number.isInteger(needed) && needed >= 1 && needed <= n) return needed;
  const found = typeof needed === 'number' ? needed : typeof needed;
  const message = `${name} must be an integer from 1 to ${n} (the number of replicas), got ${found}`;
  throw new QuorumError('INVALID_QUORUM', message);
}

/** The answers that a level needs, for levels that do not depend on the number of replicas. */
const fixedAnswers: Readonly<Partial<Record<ConsistencyLevel, number>>> = { one: 1, two: 2, three: 3, 'local-one': 1 };
