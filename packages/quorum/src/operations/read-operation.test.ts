import { describe, expect, it } from 'vitest';
import type { Version } from '../versions/version.ts';
import { type Held, type ReadEffect, ReadOperation, type ReadResult } from './read-operation.ts';

const servers = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
const v1 = version(1);
const v2 = version(2);
const v3 = version(3);

function version(ms: number): Version {
  return { ms, counter: 0, actor: '0'.repeat(32) };
}

function valueOf({ ms }: Version): string {
  return `value ${ms}`;
}

/** A replica's answer with the value. */
function full(held: Version): Held<string> {
  return { version: held, value: valueOf(held) };
}

/** A replica's answer with the version only. */
function named(held: Version): Held<string> {
  return { version: held };
}

const nothing: Held<string> = { version: undefined };

function startRead(n: number, r: number): ReadOperation<string> {
  const operation = new ReadOperation<string>({ replicas: servers.slice(0, n), needed: r, epoch: 4 }, 100);
  operation.start();
  return operation;
}

function fetch(from: string, want: 'value' | 'version'): ReadEffect<string> {
  return { type: 'fetch', from, want };
}

function repair(to: string, held: Version): ReadEffect<string> {
  return { type: 'repair', to, version: held, value: valueOf(held) };
}

/** Asserts that the last effect is the only answer. Returns its result and the effects before it. */
function answered(effects: readonly ReadEffect<string>[]): {
  before: ReadEffect<string>[];
  result: ReadResult<string>;
} {
  const last = effects.at(-1);
  expect(last?.type).toBe('answer');
  if (last?.type !== 'answer') throw new Error('no answer');
  const before = effects.slice(0, -1);
  expect(before.some(({ type }) => type === 'answer')).toBe(false);
  return { before, result: last.result };
}

describe('ReadOperation with replicas that agree', () => {
  it('asks R owners, the nearest for the value and the others for their versions', () => {
    const operation = new ReadOperation<string>({ replicas: ['a', 'b', 'c', 'd', 'e'], needed: 3, epoch: 4 }, 100);
    expect(operation.start()).toEqual([fetch('a', 'value'), fetch('b', 'version'), fetch('c', 'version')]);
  });

  it('answers after the R-th reply, with a receipt that lists each reply', () => {
    const operation = startRead(3, 2);
    expect(operation.receive('b', named(v1), 102)).toEqual([]);
    const { before, result } = answered(operation.receive('a', full(v1), 107.5));
    expect(before).toEqual([]);
    expect(operation.answered).toBe(true);
    expect(result).toEqual({
      outcome: 'found',
      version: v1,
      value: 'value 1',
      receipt: {
        mode: 'strict',
        epoch: 4,
        needed: 2,
        got: 2,
        replicas: [
          { replica: 'a', role: 'primary', answer: 'held', version: v1, latencyMs: 7.5 },
          { replica: 'b', role: 'primary', answer: 'held', version: v1, latencyMs: 2 },
        ],
        repairs: { sent: 0, acknowledged: 0, needed: 2, held: 2 },
      },
    });
  });

  it('is absent when R owners hold nothing', () => {
    const operation = startRead(3, 2);
    operation.receive('a', nothing, 101);
    const { result } = answered(operation.receive('b', nothing, 102));
    expect(result.outcome).toBe('absent');
    expect(result.receipt.replicas.map(({ answer }) => answer)).toEqual(['absent', 'absent']);
  });

  it('reports an empty value as found, not as absent', () => {
    const operation = startRead(1, 1);
    const { result } = answered(operation.receive('a', { version: v1, value: '' }, 101));
    expect(result).toMatchObject({ outcome: 'found', value: '' });
  });
});

describe('ReadOperation with replicas that differ', () => {
  it('repairs stale owners, and answers when the repair is durable', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    expect(operation.receive('b', nothing, 102)).toEqual([repair('b', v2)]);
    const { result } = answered(operation.repaired('b', v2));
    expect(result).toMatchObject({ outcome: 'found', version: v2, value: 'value 2' });
    expect(result.receipt.repairs).toMatchObject({ sent: 1, acknowledged: 1 });
  });

  it('fetches the value once from a replica that reported a newer version without its value', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v1), 101);
    expect(operation.receive('b', named(v2), 102)).toEqual([fetch('b', 'value')]);
    expect(operation.receive('b', named(v2), 103), 'a duplicate').toEqual([]);
    expect(operation.receive('b', full(v2), 104)).toEqual([repair('a', v2)]);
    expect(answered(operation.repaired('a', v2)).result).toMatchObject({ outcome: 'found', version: v2 });
  });

  it('does not fetch a value that has already been requested', () => {
    const operation = startRead(3, 2);
    operation.receive('b', named(v2), 101);
    operation.hedge();
    expect(operation.receive('c', named(v2), 102)).toEqual([]);
    expect(answered(operation.receive('a', full(v2), 103)).before).toEqual([]);
  });

  it('accepts a fetched value that is newer than the version that the replica first reported', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v1), 101);
    operation.receive('b', named(v2), 102);
    expect(operation.receive('b', full(v3), 103)).toEqual([repair('a', v3)]);
    expect(answered(operation.repaired('a', v3)).result).toMatchObject({ outcome: 'found', version: v3 });
  });

  it('treats a repair as successful if the replica already holds a newer version, and does not fetch that version', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    operation.receive('b', named(v1), 102);
    expect(answered(operation.repaired('b', v3)).result).toMatchObject({ outcome: 'found', version: v2 });
  });

  it('restarts the repairs when a newer version appears, and counts only repairs with that version', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    expect(operation.receive('b', nothing, 102)).toEqual([repair('b', v2)]);
    expect(operation.hedge()).toEqual([fetch('c', 'value')]);
    expect(operation.receive('c', full(v3), 103)).toEqual([repair('a', v3), repair('b', v3)]);
    expect(operation.repaired('b', v2), 'the repair that the newer one replaced').toEqual([]);
    const { result } = answered(operation.repaired('b', v3));
    expect(result).toMatchObject({ outcome: 'found', version: v3 });
    expect(result.receipt.repairs).toMatchObject({ sent: 2, acknowledged: 1 });
  });

  it('counts a repair once, however often its acknowledgement arrives', () => {
    const operation = startRead(5, 3);
    operation.receive('a', full(v2), 101);
    operation.receive('b', named(v1), 102);
    expect(operation.receive('c', nothing, 103)).toEqual([repair('b', v2), repair('c', v2)]);
    expect(operation.repaired('b', v2)).toEqual([]);
    expect(operation.repaired('b', v2)).toEqual([]);
    const { result } = answered(operation.repaired('c', v2));
    expect(result.receipt.repairs).toMatchObject({ sent: 2, acknowledged: 2 });
  });

  /** N−R+1 holders: with 2R > N every R owners of a later read include one of them. */
  it.each([1, 2, 3, 4, 5, 6, 7].flatMap((n) => Array.from({ length: n }, (_, index) => ({ n, r: index + 1 }))))(
    'N=$n R=$r: answers with the acknowledgement that completes N−R+1 holders, at once when 2R ≤ N',
    ({ n, r }) => {
      const operation = startRead(n, r);
      const [nearest = '', ...others] = servers.slice(0, r);
      const effects = others.flatMap((replica) => operation.receive(replica, nothing, 101));
      expect(effects).toEqual([]);
      const needed = 2 * r > n ? n - r + 1 : 0;
      let batch = operation.receive(nearest, full(v2), 102);
      expect(batch.filter(({ type }) => type === 'repair')).toEqual(others.map((replica) => repair(replica, v2)));
      let holders = 1;
      for (const replica of others) {
        if (holders >= needed) break;
        expect(operation.answered).toBe(false);
        batch = operation.repaired(replica, v2);
        holders += 1;
      }
      const { result } = answered(batch);
      expect(holders).toBe(Math.max(1, needed));
      expect(result.receipt).toMatchObject({ got: r, repairs: { sent: r - 1, acknowledged: holders - 1 } });
    },
  );
});

describe('ReadOperation with a replica that fails', () => {
  it('asks the next owner in the plan for the value', () => {
    const operation = startRead(4, 2);
    expect(operation.fail('a', 'unreachable', 'link-lost', 101)).toEqual([fetch('c', 'value')]);
    expect(operation.fail('b', 'refused', 'overloaded', 102)).toEqual([fetch('d', 'value')]);
    operation.receive('d', full(v1), 103);
    const { result } = answered(operation.receive('c', full(v1), 104));
    expect(result.receipt.replicas).toEqual([
      { replica: 'a', role: 'primary', answer: 'unreachable', reason: 'link-lost', latencyMs: 1 },
      { replica: 'b', role: 'primary', answer: 'refused', reason: 'overloaded', latencyMs: 2 },
      { replica: 'c', role: 'primary', answer: 'held', version: v1, latencyMs: 4 },
      { replica: 'd', role: 'primary', answer: 'held', version: v1, latencyMs: 3 },
    ]);
  });

  it('is unavailable as soon as fewer than R owners are left', () => {
    const operation = startRead(3, 2);
    operation.fail('a', 'unreachable', 'link-lost', 101);
    const { before, result } = answered(operation.fail('b', 'refused', 'overloaded', 102));
    expect(before).toEqual([]);
    expect(result).toMatchObject({ outcome: 'unavailable', receipt: { got: 0, needed: 2 } });
  });

  it('counts the replica towards R again if the replica replies later', () => {
    const operation = startRead(3, 2);
    operation.fail('a', 'unreachable', 'link-lost', 101);
    operation.receive('a', full(v1), 102);
    expect(operation.fail('b', 'unreachable', 'link-lost', 103)).toEqual([]);
    expect(answered(operation.receive('c', full(v1), 104)).result.outcome).toBe('found');
  });

  it('asks only one more owner if the failure is reported twice', () => {
    const operation = startRead(4, 2);
    operation.fail('a', 'unreachable', 'link-lost', 101);
    expect(operation.fail('a', 'unreachable', 'link-lost', 102)).toEqual([]);
  });

  it('asks another holder for the value if the first holder fails', () => {
    const operation = startRead(5, 3);
    operation.receive('a', full(v1), 101);
    operation.receive('b', named(v2), 102);
    expect(operation.receive('c', named(v2), 103)).toEqual([fetch('b', 'value')]);
    expect(operation.fail('b', 'unreachable', 'link-lost', 104)).toEqual([fetch('d', 'value')]);
    expect(operation.receive('d', nothing, 105)).toEqual([fetch('c', 'value')]);
    expect(operation.receive('c', full(v2), 106)).toEqual([repair('a', v2), repair('d', v2)]);
  });

  it('still returns the newest value, and repairs the other owners, if its sender fails afterwards', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    expect(operation.fail('a', 'unreachable', 'link-lost', 102)).toEqual([fetch('c', 'value')]);
    operation.receive('b', named(v1), 103);
    expect(operation.receive('c', full(v1), 104)).toEqual([repair('b', v2), repair('c', v2)]);
    expect(operation.repaired('b', v2)).toEqual([]);
    expect(answered(operation.repaired('c', v2)).result).toMatchObject({ outcome: 'found', version: v2 });
  });

  it('repairs another owner if a repair fails', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    operation.receive('b', nothing, 102);
    expect(operation.repairFailed('b')).toEqual([fetch('c', 'value')]);
    expect(operation.repairFailed('b')).toEqual([]);
    expect(operation.receive('c', nothing, 104)).toEqual([repair('c', v2)]);
    const { result } = answered(operation.repaired('c', v2));
    expect(result).toMatchObject({ outcome: 'found', receipt: { repairs: { sent: 2, acknowledged: 1 } } });
    expect(result.receipt.replicas).toMatchObject([{ answer: 'held' }, { answer: 'absent' }, { answer: 'absent' }]);
  });

  it('is repair-incomplete if a repair fails and no other owner is left, but still counts the reply of that owner towards R', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    operation.receive('b', nothing, 102);
    expect(operation.repairFailed('b')).toEqual([fetch('c', 'value')]);
    const { before, result } = answered(operation.fail('c', 'unreachable', 'link-lost', 103));
    expect(before).toEqual([]);
    expect(result).toMatchObject({
      outcome: 'repair-incomplete',
      receipt: { got: 2, repairs: { sent: 1, acknowledged: 0, needed: 2, held: 1 } },
    });
  });

  it('sends a newer version to a replica whose repair with an older version failed', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v1), 101);
    operation.receive('b', nothing, 102);
    expect(operation.repairFailed('b')).toEqual([fetch('c', 'value')]);
    expect(operation.receive('c', full(v2), 103)).toEqual([repair('a', v2), repair('b', v2)]);
    expect(answered(operation.repaired('b', v2)).result).toMatchObject({ outcome: 'found', version: v2 });
  });

  it('counts a replica as a holder if the replica acknowledges a repair that was reported as failed', () => {
    const operation = startRead(5, 3);
    operation.receive('a', full(v2), 101);
    operation.receive('b', nothing, 102);
    operation.receive('c', nothing, 103);
    operation.repairFailed('b');
    operation.repaired('b', v2);
    operation.fail('c', 'unreachable', 'link-lost', 105);
    expect(operation.fail('d', 'unreachable', 'link-lost', 106)).toEqual([]);
    expect(operation.receive('e', nothing, 107)).toEqual([repair('e', v2)]);
    const { result } = answered(operation.repaired('e', v2));
    expect(result).toMatchObject({ outcome: 'found', receipt: { got: 3, repairs: { sent: 3, acknowledged: 2 } } });
  });

  it('repeats the repair if the replica comes back without the value', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    operation.receive('b', nothing, 102);
    operation.fail('b', 'unreachable', 'link-lost', 103);
    expect(operation.receive('b', nothing, 104)).toEqual([repair('b', v2)]);
    expect(answered(operation.repaired('b', v2)).result.receipt.repairs).toMatchObject({ sent: 1, acknowledged: 1 });
  });
});

describe('ReadOperation.hedge', () => {
  it('asks one more owner for the value on each call', () => {
    const operation = startRead(4, 2);
    expect(operation.hedge()).toEqual([fetch('c', 'value')]);
    expect(operation.hedge()).toEqual([fetch('d', 'value')]);
    expect(operation.hedge()).toEqual([]);
    operation.receive('d', full(v1), 101);
    expect(answered(operation.receive('c', full(v1), 102)).result.receipt.replicas).toHaveLength(4);
  });

  it('asks another holder for the value when every owner has been asked', () => {
    const operation = startRead(3, 3);
    operation.receive('a', full(v1), 101);
    operation.receive('b', named(v2), 102);
    expect(operation.receive('c', named(v2), 103)).toEqual([fetch('b', 'value')]);
    expect(operation.hedge()).toEqual([fetch('c', 'value')]);
    expect(operation.hedge()).toEqual([]);
    expect(answered(operation.receive('c', full(v2), 104)).before).toEqual([repair('a', v2)]);
  });
});

describe('ReadOperation.expire', () => {
  it('answers timed-out if fewer than R replicas replied', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v2), 101);
    expect(answered(operation.expire()).result).toMatchObject({ outcome: 'timed-out', receipt: { got: 1 } });
  });

  it('answers timed-out if the value of the newest version has not arrived', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v1), 101);
    operation.receive('b', named(v2), 102);
    expect(answered(operation.expire()).result).toMatchObject({ outcome: 'timed-out', receipt: { got: 2 } });
  });

  it('answers repair-incomplete if too few repairs were acknowledged', () => {
    const operation = startRead(5, 3);
    operation.receive('a', full(v2), 101);
    operation.receive('b', nothing, 102);
    operation.receive('c', nothing, 103);
    operation.repaired('b', v2);
    const { result } = answered(operation.expire());
    expect(result).toMatchObject({ outcome: 'repair-incomplete', receipt: { repairs: { sent: 2, acknowledged: 1 } } });
  });
});

describe('ReadOperation ignores', () => {
  it('a delayed duplicate of the reply that a replica gave before its repair', () => {
    const operation = startRead(5, 3);
    operation.receive('a', full(v2), 101);
    operation.receive('b', named(v1), 102);
    operation.receive('c', nothing, 103);
    operation.repaired('b', v2);
    expect(operation.receive('b', named(v1), 110)).toEqual([]);
    expect(operation.receive('b', nothing, 111)).toEqual([]);
    const { result } = answered(operation.repaired('c', v2));
    expect(result.receipt.replicas[1]).toMatchObject({ replica: 'b', answer: 'held', version: v1, latencyMs: 2 });
  });

  it('the latency of a duplicate reply', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v1), 101);
    operation.receive('a', full(v1), 150);
    const { result } = answered(operation.receive('b', named(v1), 160));
    expect(result.receipt.replicas.map(({ latencyMs }) => latencyMs)).toEqual([1, 60]);
  });

  it('replies from a server that is not an owner, and the acknowledgement of a repair that was never sent', () => {
    const operation = startRead(3, 2);
    expect(operation.receive('stranger', full(v3), 101)).toEqual([]);
    expect(operation.repaired('stranger', v3)).toEqual([]);
    expect(operation.fail('stranger', 'unreachable', 'link-lost', 101)).toEqual([]);
    expect(operation.fail('another', 'unreachable', 'link-lost', 101)).toEqual([]);
    operation.receive('a', full(v1), 102);
    expect(operation.repaired('b', v1)).toEqual([]);
    expect(answered(operation.receive('b', named(v1), 103)).result).toMatchObject({ outcome: 'found', version: v1 });
  });

  it('every call after the answer', () => {
    const operation = startRead(3, 2);
    operation.receive('a', full(v1), 101);
    answered(operation.receive('b', named(v1), 102));
    expect([
      ...operation.receive('c', full(v3), 103),
      ...operation.repaired('a', v3),
      ...operation.fail('a', 'unreachable', 'link-lost', 104),
      ...operation.hedge(),
      ...operation.expire(),
      ...operation.late(),
      ...operation.start(),
    ]).toEqual([]);
  });

  it('every call after start() has answered unavailable because too few owners are up', () => {
    const plan = { replicas: ['a', 'b', 'c'], needed: 2, epoch: 4, down: ['b', 'c'] };
    const operation = new ReadOperation<string>(plan, 100);
    const { result } = answered(operation.start());
    expect(result).toMatchObject({ outcome: 'unavailable', receipt: { needed: 2, got: 1 } });
    expect(result.receipt.replicas.map(({ replica, answer }) => `${replica} ${answer}`)).toEqual(['b down', 'c down']);
    expect([...operation.start(), ...operation.expire()]).toEqual([]);
  });
});

describe('ReadOperation with one version that has two expiry deadlines', () => {
  const late = { ...v1, deadline: 2000 };
  const early = { ...v1, deadline: 1000 };

  it('returns the record with the earlier deadline, after repairing the other owner', () => {
    const operation = startRead(3, 2);
    operation.receive('a', { version: late, value: 'late' }, 101);
    expect(operation.receive('b', { version: early }, 102)).toEqual([fetch('b', 'value')]);
    const effects = operation.receive('b', { version: early, value: 'early' }, 103);
    expect(effects).toEqual([{ type: 'repair', to: 'a', version: early, value: 'early' }]);
    // The acknowledgement of a repair is compared by version only, without the deadline.
    const { result } = answered(operation.repaired('a', v1));
    expect(result).toMatchObject({ outcome: 'found', value: 'early' });
  });
});
