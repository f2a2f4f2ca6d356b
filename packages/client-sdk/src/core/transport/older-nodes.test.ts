import { features, type KeyspaceChange, type Message, packQuorum } from '@kv/wire';
import { expect, it } from 'vitest';
import { understoodWith, withoutRelease4, withoutRelease5 } from './older-nodes.ts';

const all = Object.values(features).reduce((bits, feature) => bits | feature, 0);
const old = all & ~features.centres;

it('a node that knows no levels by data centre gets the number that they come to', () => {
  const get: Message = { type: 'get', key: Uint8Array.of(1), want: 'value', r: packQuorum(2, 'local-quorum') };
  expect(understoodWith(all, get)).toBe(get);
  expect(understoodWith(old, get)).toEqual({ ...get, r: 2 });
  const write: Message = { type: 'delete', key: Uint8Array.of(1), w: packQuorum(3, 'each-quorum') };
  expect(understoodWith(old, write)).toEqual({ ...write, w: 3 });
});

it('it makes no keyspace with copies by data centre', () => {
  const change: KeyspaceChange = { kind: 'create', name: 'wide', settings: {}, spread: [] };
  const message: Message = { type: 'change-keyspace', id: '00000000-0000-7000-8000-000000000000', change };
  expect(() => understoodWith(old, message)).toThrow('does not count replicas by data centre');
  expect(understoodWith(all, message)).toBe(message);
});

it('a node without ordered scans gets only scans without an order', () => {
  const scan: Message = { type: 'scan', prefix: new Uint8Array(0), limit: 1, values: true, siblings: false };
  const known = all & ~features.orderedScans;
  expect(understoodWith(known, scan)).toBe(scan);
  expect(() => understoodWith(known, { ...scan, order: 'ascending' })).toThrow('has no ordered scans');
});

it('a node without intents gets no atomic request', () => {
  const read: Message = { type: 'atomic-read', keys: [] };
  const change: Message = { type: 'atomic-change', operation: { ms: 1, counter: 0, actor: '' }, parts: [] };
  for (const message of [read, change]) {
    expect(() => understoodWith(all & ~features.intents, message)).toThrow('has no atomic changes and reads');
    expect(understoodWith(all, message)).toBe(message);
  }
});

it('a node of release 0.3.0 gets no claim of a turn', () => {
  const change = {
    type: 'change',
    key: Uint8Array.of(1),
    condition: { type: 'absent' },
    to: { type: 'delete' },
    wantCurrent: true,
  } as const;
  const claim = { ...change, wantsTurn: true } as const;
  expect(withoutRelease4(all & ~features.release4, claim)).toEqual(change);
  expect(withoutRelease4(all, claim)).toBe(claim);
});

it('a node of release 0.3.0 gets no addition with a bound, which it could not read', () => {
  const part = { key: Uint8Array.of(1), condition: { type: 'none' }, to: { type: 'add', by: -1, min: 0 } } as const;
  const operation = { ms: 1, counter: 0, actor: 'a'.repeat(32) };
  const messages: Message[] = [
    { type: 'change', ...part, wantCurrent: false },
    { type: 'atomic-change', operation, parts: [part] },
  ];
  for (const message of messages) {
    expect(() => withoutRelease4(all & ~features.release4, message)).toThrow('min and max need release 0.4.0');
    expect(withoutRelease4(all, message)).toBe(message);
  }
});

it('a node of release 0.4.0 is not asked which key it cannot read', () => {
  const poll = { type: 'changes', prefix: new Uint8Array(0), watcher: 0, received: 0, expired: [], waitMs: 0 } as const;
  const asking = { ...poll, wantsUnreadable: true };
  expect(withoutRelease5(all & ~features.release5, asking)).toEqual(poll);
  expect(withoutRelease5(all, asking)).toBe(asking);
});
