/** A command on keys is a pure function of their values. So it can be repeated, batched, and be part of a transaction. */
import { asReply, type Reply } from '../protocol/reply.ts';
import type { Right } from '../store/host.ts';
import type { Draft } from './draft.ts';

export interface Plan {
  readonly keys: readonly string[];
  /**
   * - `read` writes nothing.
   * - `overwrite` writes all its keys without reading them.
   * - `delete` reads only for its reply.
   * - `update` writes what depends on the values, so it needs a linearizable store.
   */
  readonly effect: 'read' | 'overwrite' | 'delete' | 'update';
  /** What the client needs for each of the keys. */
  readonly rights: readonly Right[];
  /** Set if the command only adds this to an integer, and replies with the sum. */
  readonly adds?: bigint;
  /** Its steps in their order, such as the commands of a transaction. They decide its rights, and which keys are read. */
  readonly parts?: readonly Plan[];
  /** @throws ReplyError, but only before its first write */
  run(draft: Draft): Reply;
}

export function replyOf(plan: Plan, draft: Draft): Reply {
  try {
    return plan.run(draft);
  } catch (error) {
    return asReply(error);
  }
}

/** The keys whose stored values these plans can see. */
export function keysToRead(plans: readonly Plan[]): string[] {
  const isRead = new Map<string, boolean>();
  const visit = ({ keys, effect, parts }: Plan): void => {
    if (parts !== undefined) return parts.forEach(visit);
    for (const key of keys) if (!isRead.has(key)) isRead.set(key, effect !== 'overwrite');
  };
  plans.forEach(visit);
  const keys: string[] = [];
  for (const [key, mustRead] of isRead) if (mustRead) keys.push(key);
  return keys;
}
