/**
 * A server that joins again after its removal needs a new id, but its certificate names the old one. So the new id is
 * derived from the old one, and a certificate is valid for these successors too.
 */
import { createHash } from 'node:crypto';
import { uuidFromBytes } from '@kv/wire';

/** How often the server of one certificate can join again. */
const maxSuccessors = 100;

/** Frozen: members of all releases must derive the same id. */
export function successorOf(id: string): string {
  return uuidFromBytes(createHash('sha256').update(`successor of ${id}`).digest().subarray(0, 16));
}

/** True if `id` is `first`, or one of its successors. */
export function descendsFrom(id: string, first: string): boolean {
  let each = first;
  for (let count = 0; count < maxSuccessors && each !== id; count += 1) each = successorOf(each);
  return each === id;
}
