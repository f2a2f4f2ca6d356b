import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type ClientBudget, ClusterNodeError, defaultOptions, type Reply } from '@kv/cluster-node';
import { Admission, createCounters } from '@kv/cluster-node/internal';
import { zeroStamp } from '@kv/quorum';
import { decodeFrame, encodeFrame, type Frame, FrameDecoder, type Hello, maxFrameBytes } from '@kv/wire';
import { anyClusterId } from '@kv/wire/internal';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { helloFrame } from '../../network/connection.ts';
import { RawConnection } from '../../testing/raw-http.ts';
import { eventually, memberId } from '../../testing/test-cluster.ts';
import { FrameServer, type ServedMember } from './frame-server.ts';

const clusterId = '11111111-1111-4111-8111-111111111111';
const header = { operationId: 7, epoch: 1, keyspaceId: 0, deadlineMs: 0, stamp: zeroStamp };
const request = encodeFrame(header, { type: 'topology-request' });
const upgrade = 'GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: kv/1\r\n\r\n';
const helloTimeoutMs = 200;
const unreadTimeoutMs = 300;

function helloOf(role: Hello['role'], changes: Partial<Hello> = {}): Hello {
  const ids = { clusterId, nodeId: memberId(1), generation: 1 };
  const protocol = { lowestProtocol: 1, highestProtocol: 1, features: 0, codecs: [] };
  return { type: 'hello', ...protocol, ...ids, role, authentication: new Uint8Array(0), ...changes };
}

/** A fake member that records the frames it receives, and echoes the requests of clients. */
class NotingMember implements ServedMember {
  readonly admission = new Admission(defaultOptions, createCounters());
  readonly received: [from: string, frame: Uint8Array][] = [];
  hello(role: Hello['role']): Hello {
    return helloOf(role, { nodeId: memberId(0) });
  }
  checkHello(theirs: Hello): void {
    if (theirs.clusterId === clusterId || theirs.clusterId === anyClusterId) return;
    throw new ClusterNodeError('IDENTITY_MISMATCH', `this is cluster ${clusterId}`);
  }
  receive(from: string, frame: Uint8Array): void {
    this.received.push([from, frame]);
  }
  serve(frame: Uint8Array, reply: Reply): void {
    setImmediate(() => reply(frame, () => undefined));
  }
}

let server: Server;
let frames: FrameServer;
let member: NotingMember;
let present: boolean;
let isMember: boolean;
let heard: string[];
let lost: string[];
let causes: unknown[];
let uses: string[];
let closings: string[];

beforeEach(async () => {
  member = new NotingMember();
  present = true;
  isMember = true;
  heard = [];
  lost = [];
  causes = [];
  uses = [];
  closings = [];
  frames = createFrameServer({});
  server = createServer((_incoming, outgoing) => outgoing.end('http\n'));
  server.on('upgrade', (_incoming, socket, head) => frames.upgrade(socket, head));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});
afterEach(async () => {
  frames.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

/** The default hello timeout is longer than any test. */
function createFrameServer(limits: { helloTimeoutMs?: number }): FrameServer {
  // A connection may report its end after its test. That must not count in the lists of the next test.
  const own = { heard, lost, causes, uses, closings };
  return new FrameServer({
    member: () => (present ? member : undefined),
    isMember: () => isMember,
    heard: (from) => own.heard.push(from),
    faults: {
      report: (_event, cause, more) => {
        own.causes.push(cause);
        own.lost.push(String(more?.['reason']));
      },
    },
    limiter: {
      begin: () => own.uses.push('begin'),
      end: () => own.uses.push('end'),
      countClosing: (reason) => own.closings.push(reason),
    },
    nameOf: (id) => `the name of ${id}`,
    helloTimeoutMs: 600_000,
    unreadTimeoutMs,
    ...limits,
  });
}

function dial(): RawConnection {
  return new RawConnection((server.address() as AddressInfo).port);
}

/** Returns the frames that followed the `101`. */
function framesOf({ bytes }: RawConnection): Frame[] {
  const end = bytes.indexOf('\r\n\r\n');
  return end < 0 ? [] : new FrameDecoder().push(bytes.subarray(end + 4));
}

const bytesOf = (frame: Uint8Array): string => Buffer.from(frame).toString('latin1');

describe('FrameServer, on Upgrade: kv/1', () => {
  it('switches protocols, and sends its hello as the first frame', async () => {
    const connection = dial();
    await connection.write(upgrade);
    await eventually(() => framesOf(connection).length === 1);
    expect(connection.text).toMatch(
      /^HTTP\/1\.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: kv\/1\r\n\r\n/,
    );
    expect(framesOf(connection)[0]?.message).toMatchObject({ type: 'hello', role: 'node', nodeId: memberId(0) });
    connection.socket.destroy();
  });

  it('shares its port with plain HTTP', async () => {
    const connection = dial();
    await connection.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    await eventually(() => connection.text.includes('http\n'));
    await connection.write(upgrade);
    await eventually(() => connection.text.includes('101 Switching'));
    connection.socket.destroy();
  });

  it('ends the connection of a member that has been removed, so that its next hello is refused', async () => {
    const connection = dial();
    await connection.write(upgrade + bytesOf(helloFrame(helloOf('node'))) + bytesOf(request));
    await eventually(() => heard.length === 1);
    isMember = false;
    await eventually(() => connection.socket.readableEnded);
    connection.socket.destroy();
  });

  it('passes the frames of a member on unchanged, however the stream is split into chunks', async () => {
    const connection = dial();
    const stream = upgrade + bytesOf(helloFrame(helloOf('node'))) + bytesOf(request).repeat(3);
    for (let at = 0; at < stream.length; at += 31) await connection.write(stream.slice(at, at + 31));
    await eventually(() => member.received.length === 3);
    for (const [from, frame] of member.received) {
      expect(from).toBe(memberId(1));
      expect(decodeFrame(frame)).toEqual(decodeFrame(request));
    }
    expect(new Set(heard)).toEqual(new Set([memberId(1)]));
    connection.socket.destroy();
  });

  it('calls heard() at the first bytes of a frame, because the rest may take a minute on a slow link', async () => {
    const connection = dial();
    await connection.write(upgrade + bytesOf(helloFrame(helloOf('node'))) + bytesOf(request).slice(0, 10));
    await eventually(() => heard.length > 0);
    expect([heard, member.received]).toEqual([[memberId(1)], []]);
    connection.socket.destroy();
  });

  it("answers a client's requests on its connection", async () => {
    const connection = dial();
    const hello = helloFrame(helloOf('client', { clusterId: anyClusterId }));
    await connection.write(upgrade + bytesOf(hello) + bytesOf(request).repeat(2));
    await eventually(() => framesOf(connection).length === 3);
    expect(framesOf(connection).slice(1)).toEqual([decodeFrame(request), decodeFrame(request)]);
    expect(member.received).toEqual([]);
    connection.socket.destroy();
  });

  it("marks a client's connection as in use only during requests, and a member's connection always", async () => {
    const client = dial();
    await client.write(upgrade + bytesOf(helloFrame(helloOf('client'))));
    await eventually(() => framesOf(client).length === 1);
    expect(uses).toEqual([]);
    await client.write(bytesOf(request).repeat(2));
    await eventually(() => framesOf(client).length === 3);
    expect(uses).toEqual(['begin', 'end']);
    const peer = dial();
    await peer.write(upgrade + bytesOf(helloFrame(helloOf('node'))) + bytesOf(request));
    await eventually(() => member.received.length === 1);
    expect(uses).toEqual(['begin', 'end', 'begin']);
    for (const { socket } of [client, peer]) socket.destroy();
  });

  it('stops reading from a client with too many requests in progress, and resumes when they are answered', async () => {
    const asked = 10_000;
    const perChunk = Math.ceil(65_536 / request.length);
    const replies: (() => void)[] = [];
    member.serve = (frame, reply) => void replies.push(() => reply(frame, () => undefined));
    const connection = dial();
    await connection.write(upgrade + bytesOf(helloFrame(helloOf('client'))));
    void connection.write(bytesOf(request).repeat(asked));
    await eventually(() => replies.length >= 1024);
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(replies.length).toBeLessThanOrEqual(1024 + perChunk);
    await eventually(() => {
      for (const reply of replies.splice(0)) reply();
      return framesOf(connection).length === 1 + asked;
    });
    expect(frames.requests).toBe(0);
    connection.socket.destroy();
  });

  it('makes an early connection wait until the member is open', async () => {
    present = false;
    const early = dial();
    await early.write(upgrade + bytesOf(helloFrame(helloOf('node'))) + bytesOf(request));
    const plain = dial();
    await plain.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    await eventually(() => plain.text.includes('http\n'));
    expect(early.text).toBe('');
    present = true;
    frames.open();
    await eventually(() => member.received.length === 1);
    for (const { socket } of [early, plain]) socket.destroy();
  });

  it('answers 503 to waiting and new connections after refuse()', async () => {
    present = false;
    const early = dial();
    await early.write(upgrade);
    const plain = dial();
    await plain.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    await eventually(() => plain.text.includes('http\n'));
    frames.refuse();
    const late = dial();
    await late.write(upgrade);
    await eventually(() => early.closed && late.closed);
    for (const { text } of [early, late]) expect(text).toMatch(/^HTTP\/1\.1 503 .*"code":"NOT_READY"/s);
    plain.socket.destroy();
  });
});

describe('a misbehaving caller of FrameServer', () => {
  async function answerTo(bytes: string): Promise<{ frames: Frame[]; connection: RawConnection }> {
    const connection = dial();
    await connection.write(upgrade + bytes);
    await eventually(() => connection.closed);
    return { frames: framesOf(connection), connection };
  }

  it('from another cluster gets IDENTITY_MISMATCH, and its frames are ignored', async () => {
    const hello = helloFrame(helloOf('node', { clusterId: '22222222-2222-4222-8222-222222222222' }));
    const answer = await answerTo(bytesOf(hello) + bytesOf(request));
    expect(answer.frames[1]?.message).toMatchObject({ type: 'error', code: 'IDENTITY_MISMATCH' });
    expect(member.received).toEqual([]);
  });

  it.each([
    ['garbage', '\x00\x00\x00\x28' + 'g'.repeat(40)],
    ['a request instead of a hello', bytesOf(request)],
    ['a length beyond the limit', '\xff\xff\xff\xff'],
    ['HTTP', upgrade],
  ])('that sends %s is refused', async (_name, bytes) => {
    const { frames: got } = await answerTo(bytes);
    expect(got[1]?.message).toMatchObject({ type: 'error' });
    expect(member.received).toEqual([]);
    await eventually(() => lost.length === 1);
  });

  it('that announces an oversized frame after its hello is refused before the frame is buffered', async () => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(maxFrameBytes + 1);
    const { frames: got } = await answerTo(bytesOf(helloFrame(helloOf('node'))) + length.toString('latin1'));
    expect(got[1]?.message).toMatchObject({ type: 'error', code: 'FRAME_TOO_LARGE' });
  });

  it('that announces a long frame instead of a hello is refused before the frame is buffered', async () => {
    // A length of 8 KiB plus one byte, with no content yet.
    const { frames: got } = await answerTo('\x00\x00\x20\x01');
    expect(got[1]?.message).toMatchObject({ type: 'error', code: 'FRAME_TOO_LARGE' });
  });

  it('that sends no hello is disconnected after the timeout', async () => {
    frames.close();
    frames = createFrameServer({ helloTimeoutMs });
    const startedAt = performance.now();
    const { frames: got } = await answerTo('');
    expect(performance.now() - startedAt).toBeGreaterThanOrEqual(helloTimeoutMs - 20);
    expect(got[1]?.message).toMatchObject({ type: 'error', message: `no hello in ${helloTimeoutMs} ms` });
    await eventually(() => closings.includes('hello'));
  });

  it('that never reads its answers is disconnected, while an idle client stays connected', async () => {
    const idle = dial();
    await idle.write(upgrade + bytesOf(helloFrame(helloOf('client'))));
    const large = new Uint8Array(maxFrameBytes);
    member.serve = (_frame, reply, client?: ClientBudget) => {
      client?.take(large.length);
      setImmediate(() => reply(large, () => undefined));
    };
    const connection = dial();
    await connection.write(upgrade + bytesOf(helloFrame(helloOf('client'))));
    await eventually(() => framesOf(connection).length === 1 && framesOf(idle).length === 1);
    connection.socket.pause();
    const startedAt = performance.now();
    await connection.write(bytesOf(request).repeat(6));
    // A client that keeps sending is disconnected too. It has few requests, so the server still reads from it.
    const sending = dial();
    await sending.write(upgrade + bytesOf(helloFrame(helloOf('client'))));
    await eventually(() => framesOf(sending).length === 1);
    sending.socket.pause();
    await sending.write(bytesOf(request).repeat(2));
    const length = Buffer.alloc(4);
    length.writeUInt32BE(maxFrameBytes);
    await sending.write(length);
    const trickle = setInterval(() => void sending.write('x'), 20);
    await eventually(() => lost.length === 2);
    // Queued answers may be in transit, so the client gets extra time for them.
    expect(performance.now() - startedAt).toBeGreaterThan(2 * unreadTimeoutMs);
    clearInterval(trickle);
    expect(new Set(lost)).toEqual(new Set([`the client read no answer for ${unreadTimeoutMs} ms`]));
    expect([frames.connections, frames.requests, ...closings]).toEqual([1, 0, 'unread', 'unread']);
    idle.socket.destroy();
  });

  it('that resets its connection is removed without an error', async () => {
    const connection = dial();
    await connection.write(upgrade + bytesOf(helloFrame(helloOf('client'))) + bytesOf(request));
    await eventually(() => frames.connections === 1);
    connection.socket.resetAndDestroy();
    await eventually(() => frames.connections === 0);
  });

  it.each(['client', 'node'] as const)(
    'in the role %s is logged under one cause, even if the error messages differ',
    async (role) => {
      const hello = bytesOf(helloFrame(helloOf(role, { nodeId: memberId(1) })));
      let greeted = 0;
      member.checkHello = () => void (greeted += 1);
      for (const more of [1, 2]) {
        const length = Buffer.alloc(4);
        length.writeUInt32BE(maxFrameBytes + more);
        const connection = dial();
        await connection.write(upgrade + hello);
        await eventually(() => greeted === more);
        await connection.write(length);
      }
      await eventually(() => lost.length === 2);
      expect(new Set(lost).size).toBe(2);
      const end = role === 'node' ? `the name of ${memberId(1)}` : 'client';
      expect(causes).toEqual([
        { end, code: 'FRAME_TOO_LARGE' },
        { end, code: 'FRAME_TOO_LARGE' },
      ]);
    },
  );
});
