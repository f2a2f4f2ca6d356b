/** A member that is far behind refuses the writes of other members, which make their quorums without it. */
import { setImmediate } from 'node:timers/promises';
import { decodeFrame } from '@kv/wire';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LagMonitor } from '../base/lag-monitor.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import type { TestMember } from '../testing/test-member.ts';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await TestCluster.start({ turn: setImmediate, options: { repairIntervalMs: 3_600_000 } });
  await cluster.elapse(500);
});
afterEach(() => cluster.close());

const pausedFor = (ms: number) => () => vi.spyOn(LagMonitor.prototype, 'backlogAgeMs').mockReturnValue(ms);
const swamped = () => vi.spyOn(LagMonitor.prototype, 'isSwamped').mockReturnValue(true);

it.each([
  ['refuses a write that its pause has outlasted', pausedFor(3000), 'BUSY'],
  ['stores a write that had time for its pause', pausedFor(1000), 'stored'],
  ['refuses a write while it is swamped', swamped, 'BUSY'],
])('%s', async (_, fallBehind, expected) => {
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
  expect(answers[0]).toBe(expected);
});
