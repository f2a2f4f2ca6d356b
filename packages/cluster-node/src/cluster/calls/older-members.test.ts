import { setImmediate } from 'node:timers/promises';
import { encodeRegisterMeta, encodeRegisterValue, features, longEntry, type Message } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { tombstoneRecord } from '../../base/record.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import { downgradeFor, traceFor } from './older-members.ts';

describe('members of earlier releases', () => {
  it('change keys of strong keyspaces together with new ones', async () => {
    const keyspaces = [{ name: 'strong', replicas: 3, mode: 'strong' }] as const;
    const cluster = await TestCluster.start({ members: 3, keyspaces, turn: () => setImmediate() });
    await cluster.elapse(1000);
    const [first, second, third] = cluster.members;
    // The third one is not known to be new: it is sent what older ones read, and what it stores is the same.
    for (const { node } of [first!, second!]) {
      const hello = third!.node!.hello('node');
      node!.checkHello({ ...hello, features: hello.features - features.shortRegisters });
    }
    const forms = new Set<string>();
    cluster.tap((message) => {
      if (message.type === 'accept') forms.add(message.value instanceof Uint8Array ? 'short' : 'long');
    });
    for (const member of cluster.members) {
      for (const key of ['a', 'b', 'c', 'd']) {
        expect(await cluster.change(member, key, `by ${member.id}`)).toMatchObject({ outcome: 'applied' });
      }
    }
    expect([...forms].sort()).toEqual(['long', 'short']);
    for (const member of cluster.members) {
      expect(await cluster.get(member, 'a', { keyspace: 'strong' })).toMatchObject({
        outcome: 'found',
        value: new TextEncoder().encode(`by ${third!.id}`),
      });
    }
    await cluster.close();
  });

  it('get register entries in the long form, and other entries unchanged', () => {
    const version = { ms: 1, counter: 2, actor: '0f'.repeat(16) };
    const record = tombstoneRecord(version);
    const memory = { recent: [], forgotten: undefined };
    const register = {
      key: Uint8Array.of(1),
      meta: encodeRegisterMeta({ version, accepted: { counter: 1, proposer: 'p' }, deleted: true }),
      value: encodeRegisterValue({ ...record, memory }),
    };
    const entries = [register, { key: Uint8Array.of(2), ...record }];
    const messages: readonly Message[] = [
      { type: 'copied-range', entries, isLast: true, busyForMs: 0 },
      { type: 'replica-scan-reply', entries, truncated: false, registers: true },
    ];
    for (const message of messages) {
      expect(downgradeFor('new', { knowsFeature: () => true }, message)).toBe(message);
      const told = downgradeFor('old', { knowsFeature: () => false }, message);
      expect(told).toEqual({ ...message, entries: [longEntry(register), entries[1]] });
    }
  });

  it('do not get the background flag of a request', () => {
    const plain = { type: 'replica-read', partition: 0, key: Uint8Array.of(1), want: 'value' } as const;
    const message = { ...plain, background: true };
    const older = { knowsFeature: (_: string, feature: number) => (feature & features.backgroundRequests) === 0 };
    expect(downgradeFor('old', older, message)).toStrictEqual(plain);
    expect(downgradeFor('new', { knowsFeature: () => true }, message)).toBe(message);
  });

  it('get only the part of a trace context that they understand', () => {
    const told = [features.traces | features.traceStates, features.traces, 0].map((known) =>
      traceFor('member', { knowsFeature: (_, feature) => (known & feature) === feature }, '00-1-2-01 a=b'),
    );
    expect(told).toEqual(['00-1-2-01 a=b', '00-1-2-01', undefined]);
  });

  it('get no sums in any message that carries a register', () => {
    const version = { ms: 1, counter: 2, actor: '0f'.repeat(16) };
    const ballot = { counter: 1, proposer: 'p' };
    const key = Uint8Array.of(1);
    const messagesWith = (sum: { sum?: number }): Message[] => {
      const recent = [{ id: version, result: { outcome: 'applied', version, ...sum } }] as const;
      const value = { ...tombstoneRecord(version), memory: { recent, forgotten: undefined } };
      const bytes = encodeRegisterValue(value);
      const entries = [{ key, meta: encodeRegisterMeta({ version, accepted: ballot, deleted: true }), value: bytes }];
      return [
        { type: 'accept', partition: 0, key, ballot, value: bytes },
        { type: 'prepare-reply', outcome: 'promised', accepted: { ballot, value } },
        { type: 'register-query-reply', accepted: { ballot, version, value } },
        { type: 'copied-range', entries, isLast: true, busyForMs: 0 },
        { type: 'replica-scan-reply', entries, truncated: false, registers: true },
      ];
    };
    const older = { knowsFeature: (_: string, feature: number) => (feature & features.sums) === 0 };
    expect(messagesWith({ sum: 7 }).map((message) => downgradeFor('old', older, message))).toEqual(messagesWith({}));
  });
});
