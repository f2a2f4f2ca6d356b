import { defaultOptions, type Reply } from '@kv/cluster-node';
import { Admission, createCounters } from '@kv/cluster-node/internal';
import { decodeFrame, encodeFrame } from '@kv/wire';
import { expect, it } from 'vitest';
import type { Connection } from '../../network/connection.ts';
import { ClientSession } from './client-session.ts';

const budget = new Admission(defaultOptions, createCounters()).client();
const use = { begin: () => undefined, end: () => undefined };

it('ClientSession resumes reading only when the send queue of a slow client is empty, not at the first drain', () => {
  const calls: string[] = [];
  const drains: (() => void)[] = [];
  const connection = {
    queuedBytes: 0,
    send: ({ length }: Uint8Array) => (connection.queuedBytes += length),
    pause: () => calls.push('pause'),
    resume: () => calls.push('resume'),
    onceDrained: (run: () => void) => drains.push(run),
  };
  const member = {
    serve: (frame: Uint8Array, reply: Reply) => reply(frame, () => undefined),
  };
  const session = new ClientSession(connection as unknown as Connection, member, budget, use);
  session.receive(new Uint8Array(9 * 1024 * 1024));
  expect(calls).toEqual(['pause']);
  drains.shift()?.();
  expect(calls).toEqual(['pause']);
  connection.queuedBytes = 0;
  drains.shift()?.();
  expect(calls).toEqual(['pause', 'resume']);
});

it.each([
  ['reads on from', 300 * 1024, []],
  ['does not read on from', 0, ['pause']],
])(
  'ClientSession %s a client with 300 KiB of queued answers if its budget counts %i of those bytes',
  (_, counted, expected) => {
    const client = new Admission(defaultOptions, createCounters()).client();
    client.take(counted);
    const calls: string[] = [];
    const connection = {
      queuedBytes: 300 * 1024,
      send: () => undefined,
      pause: () => calls.push('pause'),
      onceDrained: () => undefined,
    };
    const member = { serve: (frame: Uint8Array, reply: Reply) => reply(frame, () => undefined) };
    const session = new ClientSession(connection as unknown as Connection, member, client, use);
    session.receive(new Uint8Array(1));
    expect(calls).toEqual(expected);
  },
);

it('ClientSession answers NOT_READY after stop(), and does not pass the request to the member', () => {
  const sent: Uint8Array[] = [];
  const connection = { queuedBytes: 0, send: (frame: Uint8Array) => sent.push(frame) };
  let served = 0;
  const member = { serve: () => void (served += 1) };
  const session = new ClientSession(connection as unknown as Connection, member, budget, use);
  session.stop();
  const header = { operationId: 7, epoch: 3, keyspaceId: 1, deadlineMs: 500, stamp: { ms: 5, counter: 0 } };
  session.receive(encodeFrame(header, { type: 'topology-request' }));
  expect(sent.map((frame) => decodeFrame(frame))).toMatchObject([
    { header: { operationId: 7 }, message: { type: 'error', code: 'NOT_READY' } },
  ]);
  expect([served, session.requests]).toEqual([0, 0]);
});
