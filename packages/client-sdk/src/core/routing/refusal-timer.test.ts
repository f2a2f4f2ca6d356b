import { expect, it } from 'vitest';
import { VirtualTime } from '../../testing/virtual-time.ts';
import { RefusalTimer } from './refusal-timer.ts';

it('a caller that retries each refused call at once gets only four refusals a second', async () => {
  const time = new VirtualTime();
  const timer = new RefusalTimer(time);
  const refusedAt: number[] = [];
  const repeat = async (): Promise<void> => {
    while (refusedAt.length < 4) refusedAt.push(await timer.due(time.now).then(() => time.now));
  };
  await time.until(repeat());
  expect(refusedAt).toEqual([20, 270, 520, 770]);
});
