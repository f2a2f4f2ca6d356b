import { expect, it, vi } from 'vitest';
import { WriteQueue } from './write-queue.ts';

it('a queue forgets the answered calls behind a write that hangs, and still stores their newest record', async () => {
  const stored: string[] = [];
  let resume = (): void => undefined;
  const hanging = new Promise<void>((resolve) => (resume = resolve));
  const onIdle = vi.fn();
  const queue = new WriteQueue(async ({ version }) => {
    await hanging;
    stored.push(version);
    return '';
  }, onIdle);
  const settled: string[] = [];
  for (const version of ['1', '2', '5', '3']) {
    void queue.add({ version }, { isAnswered: () => true }).then(() => settled.push(version));
  }
  const last = queue.add({ version: '4' }, { isAnswered: () => false });
  resume();
  expect(await last).toBe('5');
  expect({ stored, settled }).toEqual({ stored: ['1', '5'], settled: ['1'] });
  expect(onIdle).toHaveBeenCalledOnce();
});
