import { PassThrough } from 'node:stream';
import { zeroStamp } from '@kv/quorum';
import { encodeFrame } from '@kv/wire';
import { beforeEach, expect, it } from 'vitest';
import { memberId } from '../testing/test-cluster.ts';
import { Connection, helloFrame } from './connection.ts';

const header = { operationId: 7, epoch: 1, keyspaceId: 0, deadlineMs: 0, stamp: zeroStamp };
const frame = encodeFrame(header, { type: 'topology-request' });
const ids = { clusterId: memberId(8), nodeId: memberId(1), generation: 1, authentication: new Uint8Array(0) };
const protocol = { lowestProtocol: 1, highestProtocol: 1, features: 0, codecs: [] };

let received: Uint8Array[];
let closed: Promise<void>;
/** Hears what it says. */
let connection: Connection;

beforeEach(async () => {
  received = [];
  await new Promise<void>((opened) => {
    closed = new Promise((resolve) => {
      connection = new Connection(new PassThrough(), helloFrame({ type: 'hello', ...ids, ...protocol, role: 'node' }), {
        check: () => undefined,
        opened: () => opened(),
        frame: (bytes) => received.push(bytes),
        closed: () => resolve(),
      });
    });
  });
});

it('sends what was sent in the same turn before it ends', async () => {
  connection.send(frame);
  expect(connection.queuedBytes).toBe(frame.length);
  connection.end();
  await closed;
  expect(received).toEqual([frame]);
});

it('says of what was thrown away with it that it has left', async () => {
  const left = new Promise<void>((resolve) => connection.send(frame, resolve));
  connection.destroy();
  await closed;
  await left;
  expect(received).toEqual([]);
});
