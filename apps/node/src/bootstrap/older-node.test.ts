import { expect, it } from 'vitest';
import { judgeVersions } from './older-node.ts';

it.each([
  [{ state: 'silent', release: 12 }, 'supported'],
  [{ state: 'silent' }, 'unknown'],
  [{ state: 'down' }, 'supported'],
  [{ state: 'reported', version: '0.11.0' }, 'too-old'],
])('judgeVersions judges a cluster with the node %j as %s', (other, type) => {
  const members = [
    { name: 'a', state: 'reported', version: '0.12.0' },
    { name: 'b', ...other },
  ];
  expect(judgeVersions('a:7400', { members }).type).toBe(type);
});
