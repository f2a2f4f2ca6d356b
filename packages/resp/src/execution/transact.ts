/** The one routine behind all commands on keys: read, compute, compare-and-set, and repeat after a conflict. */
import { setTimeout as sleep } from 'node:timers/promises';
import { bytesOf, Fixed, type Reply, ReplyError } from '../protocol/reply.ts';
import type { Reservation } from '../store/host.ts';
import type { CommitOptions, RequestOptions, Store } from '../store/store.ts';
import { Draft } from './draft.ts';
import { keysToRead, needsThread, type Plan, repliesOf, replyOf } from './plan.ts';

/** After this time a failure of the store is final, and so is a conflict from the third attempt on. */
export const giveUpAfterMs = 5000;
const maxPauseMs = 32;
/** Every reservation has room for values of this size. */
export const smallBytes: number = 16 * 1024;

/** Returns the options for the requests of a command that begins now. */
export function requestOptions({ tenant }: Reservation): RequestOptions & { readonly retryUntil: number } {
  return { tenant, retryUntil: performance.now() + giveUpAfterMs };
}

/**
 * Runs the plans in their order as one atomic step, and returns their replies.
 * @param waitsSince see {@link RequestOptions}. It counts only for the first request
 */
export function transact(
  store: Store,
  plans: readonly Plan[],
  reservation: Reservation,
  waitsSince?: number,
): Promise<Reply[]> {
  return tryToCommit(store, plans, reservation, true, waitsSince) as Promise<Reply[]>;
}

/** Like {@link transact}, but after a conflict it resolves to undefined, with nothing changed. */
export function transactOnce(
  store: Store,
  plans: readonly Plan[],
  reservation: Reservation,
  waitsSince?: number,
): Promise<Reply[] | undefined> {
  return tryToCommit(store, plans, reservation, false, waitsSince);
}

async function tryToCommit(
  store: Store,
  plans: readonly Plan[],
  reservation: Reservation,
  repeats: boolean,
  waitsSince: number | undefined,
): Promise<Reply[] | undefined> {
  const { tenant, retryUntil } = requestOptions(reservation);
  const mayWrite = plans.some(({ effect }) => effect !== 'read');
  let keys = keysToRead(plans);
  let reserved = smallBytes;
  for (let attempt = 0; ; attempt++) {
    const options: RequestOptions = {
      tenant,
      retryUntil,
      waitsSince: attempt === 0 ? waitsSince : undefined,
      transaction: mayWrite ? 'begins' : undefined,
    };
    const draft = new Draft(store, keys, keys.length === 0 ? [] : await store.read(keys.map(bytesOf), options));
    const replies = plans.some(needsThread)
      ? await repliesOf(plans, draft, (reply) => reserveBuilt(reply, reservation))
      : plans.map((plan) => replyOf(plan, draft));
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
    const toCommit: CommitOptions =
      keys.length === 0
        ? { tenant, retryUntil, wantsTurn, waitsSince }
        : { tenant, retryUntil, wantsTurn, transaction: 'continues' };
    if (changes.length === 0 || (await store.commit(changes, toCommit))) return replies;
    if (!repeats) return undefined;
    // The wait for a busy node may have used up the time. The command still gets to claim a turn, and to use it.
    if (attempt >= 2 && performance.now() > retryUntil) {
      throw new ReplyError(
        `other clients kept changing the keys for ${giveUpAfterMs} ms; nothing was changed`,
        'TRYAGAIN',
      );
    }
    // Random, so that two servers do not keep defeating each other.
    if (attempt > 0 && !wantsTurn) await sleep(Math.random() * Math.min(maxPauseMs, 2 ** attempt));
  }
}

/** The reply of a script is no view of a value that was read, so it needs memory of its own. */
export function reserveBuilt(reply: Reply, reservation: Reservation): void {
  if (reply instanceof Fixed && reply[2].length > smallBytes) reservation.grow(reply[2].length);
}
