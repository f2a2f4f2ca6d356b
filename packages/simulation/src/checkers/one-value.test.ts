import type { Message } from '@kv/wire';
import { expect, it } from 'vitest';
import { OneValue } from './one-value.ts';

const accept = (key: number, counter: number, value: number): Message => {
  const ballot = { counter, proposer: 'p' };
  return { type: 'accept', partition: 0, key: Uint8Array.of(key), ballot, value: Uint8Array.of(value) };
};

it('one-value reports a second value only under the same key and ballot', () => {
  const checker = new OneValue();
  for (const message of [accept(97, 1, 1), accept(97, 1, 1), accept(97, 2, 2), accept(98, 1, 2)]) {
    checker.hear('node-1', message, 0);
  }
  expect(checker.violations).toEqual([]);
  checker.hear('node-2', accept(97, 1, 2), 0);
  expect(checker.violations).toMatchObject([{ check: 'one-value', key: 'a' }]);
});
