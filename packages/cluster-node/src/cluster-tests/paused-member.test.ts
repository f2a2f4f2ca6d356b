/** A member that is far behind refuses the writes of other members, which make their quorums without it. */
import { setImmediate } from 'node:timers/promises';
import { decodeFrame } from '@kv/wire';
import { afterEach, beforeEach, describe, expect, it, type MockInstance, vi } from 'vitest';
import { LagMonitor } from '../base/lag-monitor.ts';
import { Responsiveness } from '../cluster/calls/responsiveness.ts';
import { Health } from '../cluster/health/health.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import type { TestMember } from '../testing/test-member.ts';

let cluster: TestCluster;
beforeEach(async () => {
  const keyspaces = [{ name: 'strong', replicas: 3, mode: 'strong' }] as const;
  cluster = await TestCluster.start({ turn: setImmediate, keyspaces, options: { repairIntervalMs: 3_600_000 } });
  await cluster.elapse(500);
});
afterEach(() => cluster.close());

const pausedFor = (ms: number) => () => vi.spyOn(LagMonitor.prototype, 'backlogAgeMs').mockReturnValue(ms);
const starvedFor = (ms: number) => () =>
  vi.spyOn(LagMonitor.prototype, 'starvedIterationMs', 'get').mockReturnValue(ms);

/** Returns the first answer of the last member to a write that the others coordinate. */
async function answerOf(fallBehind: () => MockInstance, keyspace: 'default' | 'strong') {
  const [coordinator, other, behind] = cluster.members as [TestMember, TestMember, TestMember];
  behind.intercept = (frame, from) => {
    const spy = fallBehind();
    behind.node?.receive(from, frame);
    spy.mockRestore();
  };
  const answers: string[] = [];
  for (const member of [coordinator, other]) {
    member.intercept = (frame, from) => {
      const { message } = decodeFrame(frame);
      if (from === behind.id && message.type === 'error') answers.push(message.code);
      if (from === behind.id && /^(replica-write|prepare|accept|change)-reply$/.test(message.type))
        answers.push('stored');
      member.node?.receive(from, frame);
    };
  }
  const write = keyspace === 'strong' ? cluster.change.bind(cluster) : cluster.put.bind(cluster);
  expect(await write(coordinator, 'key', 'value', { timeoutMs: 2000 })).toMatchObject({ outcome: 'applied' });
  await cluster.elapse(50);
  return answers[0];
}

it.each([
  ['refuses a write that its pause has outlasted', pausedFor(3000), 'default', 'BUSY'],
  ['stores a write that had time for its pause', pausedFor(1000), 'default', 'stored'],
  ['refuses a write a second into an iteration', starvedFor(1000), 'default', 'BUSY'],
  ['stores a write 300 ms into an iteration, since it may need all owners', starvedFor(300), 'default', 'stored'],
  ['refuses a strong write 300 ms into an iteration, if it alone is starved', starvedFor(300), 'strong', 'BUSY'],
  ['stores a strong write earlier in the iteration', starvedFor(50), 'strong', 'stored'],
] as const)('%s', async (_, fallBehind, keyspace, expected) => {
  expect(await answerOf(fallBehind, keyspace)).toBe(expected);
});

it('refuses any write 300 ms into an iteration once an iteration has taken a second', async () => {
  const fallBehind = () =>
    vi.spyOn(LagMonitor.prototype, 'starvedIterationMs', 'get').mockImplementation(function (this: LagMonitor) {
      this.worstIterationMs = 1000;
      return 300;
    });
  expect(await answerOf(fallBehind, 'default')).toBe('BUSY');
});

describe('a strong write 300 ms into an iteration is stored', () => {
  const isOther = (member: string) => member === cluster.members[1]!.id;
  afterEach(() => void vi.restoreAllMocks());

  it('while another owner lags too', async () => {
    vi.spyOn(Responsiveness.prototype, 'lagOf').mockImplementation((member) => (isOther(member) ? 80 : 0));
    expect(await answerOf(starvedFor(300), 'strong')).toBe('stored');
  });

  it('while another owner is silent', async () => {
    vi.spyOn(Responsiveness.prototype, 'isOverdue').mockImplementation(isOther);
    expect(await answerOf(starvedFor(300), 'strong')).toBe('stored');
  });

  it.each([
    ['is slow or hangs', { problems: [], slow: true }],
    ['is full', { problems: ['no-room'] }],
  ] as const)("while another owner's disk %s", async (_, health) => {
    vi.spyOn(Health.prototype, 'of').mockImplementation((member) => (isOther(member) ? health : undefined));
    expect(await answerOf(starvedFor(300), 'strong')).toBe('stored');
  });

  it('while another owner is down', async () => {
    await cluster.kill(cluster.members[1]!);
    await cluster.elapse(30_000);
    vi.spyOn(Responsiveness.prototype, 'isOverdue').mockReturnValue(false);
    expect(await answerOf(starvedFor(300), 'strong')).toBe('stored');
  });
});
