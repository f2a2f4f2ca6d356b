import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ReplyError } from '../protocol/reply.ts';
import { RefusalPace } from './refusal-pace.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

it('delays only a crowd of refusals, and none by more than three seconds', () => {
  const [pace, reject] = [new RefusalPace(), vi.fn()];
  const refuse = (count: number) => {
    for (let n = 0; n < count; n++) pace.pass(new ReplyError('busy', 'TRYAGAIN'), reject);
  };
  refuse(4000);
  expect(reject).toHaveBeenCalledTimes(200);
  pace.pass(new ReplyError('not a number'), reject);
  expect(reject).toHaveBeenCalledTimes(201);
  vi.advanceTimersByTime(1000);
  expect(reject).toHaveBeenCalledTimes(401);
  vi.advanceTimersByTime(2000);
  expect(reject).toHaveBeenCalledTimes(4001);

  vi.advanceTimersByTime(1000);
  refuse(100);
  expect(reject).toHaveBeenCalledTimes(4101);
});
