import { expect, it } from 'vitest';
import { KeyHistory, type Step } from './key-history.ts';

function written(steps: readonly Step[], times: number): KeyHistory {
  const history = new KeyHistory('a', steps);
  for (let time = 0; time < times; time += 1) {
    history.begin();
    history.acknowledge();
  }
  return history;
}

const a = (number: number) => ({ key: 'a', number });

it('allows the last acknowledged write and later ones, of this key', () => {
  const history = written(['set'], 3);
  history.begin();
  expect([2, 3, 4, 5].map((number) => history.allows(a(number), 3))).toEqual([false, true, true, false]);
  expect(history.allows({ key: 'b', number: 3 }, 3)).toBe(false);
  expect(history.allows(undefined, 3)).toBe(false);
});

it('allows no value only where none was written, it was deleted, or it has expired', () => {
  expect(written(['set'], 0).allows(undefined, 0)).toBe(true);
  const deleted = written(['set', 'delete'], 2);
  expect([undefined, a(1), a(2)].map((read) => deleted.allows(read, 2))).toEqual([true, false, false]);
  const expired = written(['set-for-a-moment'], 1);
  expect([undefined, a(1)].map((read) => expired.allows(read, 1))).toEqual([true, true]);
  expect([undefined, a(1)].map((read) => expired.allows(read, 1, true))).toEqual([true, false]);
});

it('allows a write that was left open at any time', () => {
  const history = written(['set', 'set', 'set', 'delete'], 1);
  history.begin();
  history.leaveOpen();
  for (let time = 0; time < 2; time += 1) {
    history.begin();
    history.acknowledge();
  }
  expect([undefined, a(1), a(2), a(3)].map((read) => history.allows(read, 4))).toEqual([true, false, true, true]);
});
