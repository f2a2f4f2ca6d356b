import type { BudgetShare } from '@kv/cluster-node';
import { ByteBudget } from '@kv/cluster-node/internal';
import { expect, it } from 'vitest';
import { Problem } from '../../../base/problem-details.ts';
import { eventStream } from './event-stream.ts';

const total = 1_000_000;

/** Opens a stream whose events have these sizes, and returns a function that reads the next one. */
async function open(budget: ByteBudget, ...sizes: number[]): Promise<() => Promise<string>> {
  const poll = () => Promise.resolve({ events: [{ data: '1'.repeat(sizes.shift() ?? 1) }], stalled: false });
  const share = budget.client().take(100) as BudgetShare;
  const { body } = await eventStream(poll, share, (error) => new Problem((error as Problem).code, 'failed'));
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  return async () => new TextDecoder().decode((await reader.read()).value);
}

it('eventStream lets one large batch exceed the budget, ends other large streams with BUSY, and keeps quiet streams', async () => {
  const budget = new ByteBudget({ total, perClient: total });
  const first = await open(budget, 1, 2 * total);
  const second = await open(budget, 1, 2 * total);
  const quiet = await open(budget);
  await Promise.all([first(), second(), quiet()]);
  expect((await first()).length).toBeGreaterThan(2 * total);
  expect((await second()).slice(0, 100)).toContain('"code":"BUSY"');
  expect(await second()).toBe('');
  expect(await quiet()).toBe('data: 1\n\n');
  expect(budget.held).toBeLessThan(3 * total);
});
