import { expect, it } from 'vitest';
import { checkDisks } from './check-disks.ts';

it.each([
  ['an old tombstone', 99, undefined, ['deletion-kept']],
  ['a young tombstone', 100, undefined, []],
  ['a value that expired long ago', 10, 99, ['deletion-kept']],
  ['an old value with a later deadline', 10, 100, []],
  ['an expired value with a later stamp', 100, 10, []],
])('checkDisks judges %s', (_, ms, deadline, checks) => {
  const deletion = { ms, counter: 0, actor: '0'.repeat(32) };
  const copy = { replica: 'node-1', key: 'key', version: undefined, bytes: 'none', deletion, deadline };
  const violations = checkDisks([{ copies: [copy], strays: [], wrongTrees: [] }], 100);
  expect(violations.map(({ check }) => check)).toEqual(checks);
});
