/** The figures in which today's client is worse than a released one on purpose. */
import type { Trade } from './judge.ts';

export const trades: readonly Trade[] = [
  {
    situation: 'stall/large-gets',
    measure: 'p99Ms',
    atMost: 100,
    reason:
      'A get of more than 64 KiB leaves only an unresponsive node. 0.7.0 hedged it early, and downloaded large values twice.',
  },
  {
    situation: 'distance/one-key',
    measure: 'p99Ms',
    atMost: 750,
    reason: 'A write waits one round trip for the earlier writes to its key. 0.5.0 did not keep them in call order.',
  },
  {
    situation: 'distance/one-key',
    measure: 'bytes',
    atMost: 12_000,
    reason: 'Each write of a short backlog is sent, so that it has its own outcome. 0.6.0 sent only the last one.',
  },
];
