import { expect, it } from 'vitest';
import type { JudgedNode } from './faults.ts';
import { quorumWarningOf } from './quorum-warning.ts';

type Condition = JudgedNode['state'] | 'hung';

function warningFor(replicas: number, ...conditions: Condition[]): string | undefined {
  const nodes = conditions.map((condition, index): JudgedNode => {
    const node = { number: index + 1, name: `node-${index + 1}`, address: '' };
    return condition === 'hung' ? { ...node, state: 'running', isDiskHung: true } : { ...node, state: condition };
  });
  const warning = quorumWarningOf(nodes, replicas);
  return warning && `${warning.tone}: ${warning.headline} ${warning.advice}`;
}

it('there is no warning while the quorum survives the next fault', () => {
  expect(warningFor(3, 'running', 'running', 'running')).toBeUndefined();
  expect(warningFor(5, 'running', 'stopped', 'running', 'running', 'running')).toBeUndefined();
});

it.each([
  ['stopped', 'start node-2'],
  ['starting', 'wait for node-2'],
  ['hung', 'resume the disk of node-2'],
] as const)('a node that is %s makes the next fault cost the quorum', (condition, remedy) => {
  expect(warningFor(3, 'running', condition, 'running')).toBe(
    `warning: One more fault will break the quorum. A quorum is 2 of 3 replicas. First ${remedy}.`,
  );
});

it('two replicas survive no fault', () => {
  expect(warningFor(2, 'running', 'running')).toBe(
    'warning: One more fault will break the quorum. A quorum is 2 of 2 replicas.',
  );
});

it('a lost quorum names every remedy', () => {
  expect(warningFor(3, 'running', 'stopped', 'hung')).toMatch(
    /^bad: The quorum is lost.* First start node-2 and resume the disk of node-3\.$/,
  );
});

it('with more nodes than replicas, only some keys are at risk', () => {
  expect(warningFor(3, 'running', 'stopped', 'running', 'running')).toContain('can break the quorum of some keys');
  expect(warningFor(3, 'running', 'stopped', 'hung', 'running')).toContain('bad: Some keys may have lost');
});

it('slow nodes put the quorum at risk, but only other faults lose it', () => {
  expect(warningFor(3, 'running', 'stopped', 'slow')).toBe(
    'warning: The quorum is at risk, because node-3 is slow to answer. A quorum is 2 of 3 replicas. First start node-2 and wait for node-3.',
  );
  expect(warningFor(3, 'running', 'slow', 'slow')).toContain('at risk, because node-2 and node-3 are slow');
  expect(warningFor(3, 'slow', 'stopped', 'hung')).toContain('bad: The quorum is lost');
});
