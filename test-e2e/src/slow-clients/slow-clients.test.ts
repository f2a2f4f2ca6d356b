/** The short form of `npm run e2e -- slow`. */
// @module-tag thorough
import { expect, it } from 'vitest';
import { runSlowClients, shortcomings } from './slow-clients.ts';

it('a client hardly notices a thousand slow ones at its node', { timeout: 60_000 }, async () => {
  // In so short a time a single hiccup of the machine would decide about 99 of 100.
  const report = await runSlowClients({ connections: 1000, forMs: 3000, share: 0.9 });
  expect(shortcomings(report), JSON.stringify(report)).toEqual([]);
});
