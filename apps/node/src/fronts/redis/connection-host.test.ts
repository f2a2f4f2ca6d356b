import type { Socket } from 'node:net';
import { type ClientBudget, defaultOptions } from '@kv/cluster-node';
import { Admission } from '@kv/cluster-node/internal';
import { MemoryStore } from '@kv/resp';
import { expect, it } from 'vitest';
import { ConnectionHost } from './connection-host.ts';
import type { RedisMember } from './keyspace-store.ts';

const maxBytes = 4 * defaultOptions.requestBytes;

function startNode() {
  const admission = new Admission(defaultOptions, { busyRefusals: 0, memoryRefusals: 0 } as never);
  const entrance = { admission, admit: (client: ClientBudget) => admission.read(client) };
  const overflow = { maxBytes };
  const connect = () => new ConnectionHost({ entrance } as unknown as RedisMember, {} as Socket, undefined, overflow);
  const read = (host = connect()) => host.reserve(new MemoryStore(), { kind: 'read', bytes: 0, keys: 1 });
  return { admission, connect, read };
}

it('ConnectionHost lets a reply exceed the request budget up to the reply limit, and still serves other connections', () => {
  const { admission, read } = startNode();
  const large = read();
  for (let step = 0; step < 64; step++) large.grow(maxBytes / 64);
  expect(() => large.grow(1)).toThrow(/ANSWER_TOO_LARGE/);
  const other = read();
  other.grow(1e6);
  other.release();
  large.release();
  expect(admission.heldBytes).toBe(0);
});

it('a second large reply is refused until the first reply was sent, even if the connection changes its token', () => {
  const { admission, connect, read } = startNode();
  const first = connect();
  expect(first.hold(maxBytes)).toBe(true);
  first.reset();
  const second = read();
  expect(() => second.grow(maxBytes)).toThrow(/BUSY/);
  first.hold(0);
  second.grow(maxBytes);
  second.release();
  expect(admission.heldBytes).toBe(0);
});

it('a thousand connections can each hold a reply of 100 kB', () => {
  const { admission, read } = startNode();
  const reads = Array.from({ length: 1000 }, () => read());
  for (const each of reads) each.grow(100_000);
  for (const each of reads) each.release();
  expect(admission.heldBytes).toBe(0);
});

it('a pipeline whose replies fill half of the limit has room for a value, but not for another large reply', () => {
  const { connect, read } = startNode();
  const host = connect();
  const [first, second] = [read(host), read(host)];
  first.grow(maxBytes / 2 + 1);
  second.grow(1e6);
  expect(() => second.grow(2e6)).toThrow(/BUSY/);
});
