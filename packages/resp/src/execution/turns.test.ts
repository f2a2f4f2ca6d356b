import { expect, it } from 'vitest';
import { Turns } from './turns.ts';

it('gives turns to owners, and shares the turns of an owner between its connections', async () => {
  const turns = new Turns(1);
  const order: string[] = [];
  const work = async (name: string, owner: number, connection: number) => {
    await turns.begin({ owner, connection });
    order.push(name);
    turns.end();
  };
  await Promise.all([
    ...[...'0abc'].map((name) => work(name, 1, 1)),
    work('d', 1, 2),
    work('x', 2, 3),
    work('y', 2, 3),
  ]);
  expect(order.join('')).toBe('0axdybc');
  expect(turns.begin()).toBeUndefined();
});
