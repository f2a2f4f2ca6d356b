/** A member that is far behind refuses the writes of other members, which make their quorums without it. */
import { setImmediate } from 'node:timers/promises';
import { decodeFrame } from '@kv/wire';
import { afterEach, beforeEach, expect, it, type MockInstance, onTestFinished, vi } from 'vitest';
import { LagMonitor } from '../base/lag-monitor.ts';
import { Responsiveness } from '../cluster/calls/responsiveness.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import type { TestMember } from '../testing/test-member.ts';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await TestCluster.start({ turn: setImmediate, options: { repairIntervalMs: 3_600_000 } });
  await cluster.elapse(500);
});
afterEach(() => cluster.close());

const pausedFor = (ms: number) => () => vi.spyOn(LagMonitor.prototype, 'backlogAgeMs').mockReturnValue(ms);
const starvedFor = (ms: number) => () =>
  vi.spyOn(LagMonitor.prototype, 'starvedIterationMs', 'get').mockReturnValue(ms);

/** Returns the answer of the last member to a write of the first. */
async function answerOf(fallBehind: () => MockInstance) {
  const [coordinator, , behind] = cluster.members as [TestMember, TestMember, TestMember];
  behind.intercept = (frame, from) => {
    const spy = fallBehind();
    behind.node?.receive(from, frame);
    spy.mockRestore();
  };
  const answers: string[] = [];
  coordinator.intercept = (frame, from) => {
    const { message } = decodeFrame(frame);
    if (from === behind.id && message.type === 'error') answers.push(message.code);
    if (from === behind.id && message.type === 'replica-write-reply') answers.push('stored');
    coordinator.node?.receive(from, frame);
  };
  expect(await cluster.put(coordinator, 'key', 'value', { timeoutMs: 2000 })).toMatchObject({ outcome: 'applied' });
  await cluster.elapse(50);
  return answers[0];
}

it.each([
  ['refuses a write that its pause has outlasted', pausedFor(3000), 'BUSY'],
  ['stores a write that had time for its pause', pausedFor(1000), 'stored'],
  ['refuses a write 300 ms into an iteration, if it alone is starved', starvedFor(300), 'BUSY'],
  ['stores a write earlier in the iteration', starvedFor(150), 'stored'],
])('%s', async (_, fallBehind, expected) => {
  expect(await answerOf(fallBehind)).toBe(expected);
});

it.each([
  [300, 'stored'],
  [1000, 'BUSY'],
])('beside a coordinator that lags too, a write %i ms into an iteration gets the answer %s', async (ms, expected) => {
  const lagOf = vi.spyOn(Responsiveness.prototype, 'lagOf').mockReturnValue(400);
  onTestFinished(() => lagOf.mockRestore());
  expect(await answerOf(starvedFor(ms))).toBe(expected);
});

it('stores a write 300 ms into an iteration while another owner is down', async () => {
  await cluster.kill(cluster.members[1]!);
  await cluster.elapse(30_000);
  expect(await answerOf(starvedFor(300))).toBe('stored');
});
