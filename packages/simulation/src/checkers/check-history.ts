/** Runs all checks of an eventual keyspace on a finished history. */
import type { History, StoredCopy, Violation } from '../history/history.ts';
import { eventualCallOrder } from './call-order.ts';
import { convergence } from './convergence.ts';
import { honestOutcomes } from './honest-outcomes.ts';
import { monotoneReads } from './monotone-reads.ts';
import { noLostWrite } from './no-lost-write.ts';
import { ownWritesWin } from './own-writes-win.ts';
import { withPurgedTombstones } from './purged-tombstones.ts';
import { readAfterWrite } from './read-after-write.ts';
import { timeToLive } from './time-to-live.ts';

export function checkHistory(given: History, copies: readonly StoredCopy[]): Violation[] {
  const { forgetsAfterMs } = given;
  const history = forgetsAfterMs === undefined ? given : withPurgedTombstones(given, forgetsAfterMs);
  return [
    ...noLostWrite(history),
    ...readAfterWrite(history),
    ...monotoneReads(history),
    ...ownWritesWin(history),
    ...eventualCallOrder(history.writes),
    ...honestOutcomes(history),
    ...timeToLive(history),
    ...convergence(history, copies),
  ];
}
