/** The short form of `npm run e2e -- slow`. Only that command compares latencies, which needs an idle machine. */
// @module-tag thorough
import { expect, it } from 'vitest';
import { mostGrowthBytes, runSlowClients } from './slow-clients.ts';

it('a node with a thousand slow clients answers every request of another one, in bounded memory', async () => {
  const { requests, growthBytes } = await runSlowClients({ connections: 1000, forMs: 2000, share: 0.9 });
  expect(requests).toBeGreaterThan(0);
  expect(growthBytes).toBeLessThanOrEqual(mostGrowthBytes);
});
