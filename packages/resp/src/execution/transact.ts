/** The one routine behind all commands on keys: read, compute, compare-and-set, and repeat after a conflict. */
import { setTimeout as sleep } from 'node:timers/promises';
import { bytesOf, type Reply, ReplyError } from '../protocol/reply.ts';
import type { Reservation } from '../store/host.ts';
import type { Store } from '../store/store.ts';
import { Draft } from './draft.ts';
import { keysToRead, type Plan, replyOf } from './plan.ts';

/** No further attempt starts after this time. */
export const giveUpAfterMs = 5000;
const maxPauseMs = 32;
/** Every reservation has room for values of this size. */
export const smallBytes: number = 16 * 1024;

/** Runs the plans in their order as one atomic step, and returns their replies. */
export async function transact(store: Store, plans: readonly Plan[], reservation: Reservation): Promise<Reply[]> {
  const { tenant } = reservation;
  let keys = keysToRead(plans);
  const startedAt = performance.now();
  let reserved = smallBytes;
  for (let attempt = 0; ; attempt++) {
    const draft = new Draft(store, keys, keys.length === 0 ? [] : await store.read(keys.map(bytesOf), tenant));
    const replies = plans.map((plan) => replyOf(plan, draft));
    if (draft.isIncomplete) {
      keys = [...new Set(plans.flatMap((plan) => plan.keys))];
      continue;
    }
    const { loadedBytes } = draft;
    if (loadedBytes > reserved) reservation.grow(loadedBytes - reserved);
    reserved = Math.max(reserved, loadedBytes);
    const changes = draft.changes();
    // A turn delays the other writers, so it is claimed only after a conflict. The attempt after a claim uses the turn.
    const wantsTurn = attempt % 2 === 1;
    if (changes.length === 0 || (await store.commit(changes, tenant, wantsTurn))) return replies;
    if (performance.now() - startedAt > giveUpAfterMs) {
      throw new ReplyError(
        `other clients kept changing the keys for ${giveUpAfterMs} ms; nothing was changed`,
        'TRYAGAIN',
      );
    }
    // Random, so that two servers do not keep defeating each other.
    if (attempt > 0 && !wantsTurn) await sleep(Math.random() * Math.min(maxPauseMs, 2 ** attempt));
  }
}
