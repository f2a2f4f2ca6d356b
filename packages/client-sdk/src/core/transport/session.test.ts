import { noRepairs } from '@kv/quorum';
import { decodeFrame, encodeFrame, type Frame, type Message } from '@kv/wire';
import { allFeatures, thisRelease } from '@kv/wire/internal';
import { beforeEach, describe, expect, it } from 'vitest';
import { clusterId } from '../../testing/fake-cluster.ts';
import { VirtualTime } from '../../testing/virtual-time.ts';
import type { LinkHandlers } from './ports.ts';
import { Session } from './session.ts';

const mebibyte = 1024 * 1024;
const header = { epoch: 1, keyspaceId: 1, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };
const hello = {
  type: 'hello',
  lowestProtocol: 1,
  highestProtocol: thisRelease,
  features: allFeatures,
  codecs: [],
  clusterId,
  nodeId: '00000000-0000-4000-8000-000000000001',
  role: 'node',
  generation: 1,
  authentication: new Uint8Array(0),
} as const;

let time: VirtualTime;
let node: LinkHandlers;
/** The frames that the session has sent, except the hello. */
let sent: Frame[];
/** The outcomes of the requests, in the order of their callbacks. */
let told: string[];
let session: Session;
let isClosed: boolean;

beforeEach(() => {
  time = new VirtualTime();
  sent = [];
  told = [];
  isClosed = false;
  const send = (bytes: Uint8Array): void => {
    const frame = decodeFrame(bytes);
    if (frame.message.type !== 'hello') sent.push(frame);
  };
  const open = (_address: string, handlers: LinkHandlers): { send: typeof send; close: () => void } => {
    node = handlers;
    return { send, close: () => undefined };
  };
  const random = { next: () => 0, bytes: (count: number) => new Uint8Array(count) };
  session = new Session({ clock: time.clock, timers: time, random, transport: { open } }, 'node:1', {
    hello: () => ({ ...hello, role: 'client' }),
    checkHello: () => undefined,
    heard: () => undefined,
    outdated: () => undefined,
    closed: () => void (isClosed = true),
  });
});

function greet(): void {
  node.opened();
  node.received(encodeFrame({ ...header, operationId: 0 }, hello));
}

function put(bytes: number): Message & { readonly type: 'put' } {
  const key = new Uint8Array(1);
  const value = new Uint8Array(bytes);
  return { type: 'put', key, value, contentType: '', codec: 0, rawLength: bytes, ttlMs: 0 };
}

/** Makes a request, and returns a function that abandons it. */
function ask(
  name: string,
  bytes: number,
  answered: () => void = () => undefined,
  { ttlMs = 0, deadlineMs = 0 }: { readonly ttlMs?: number; readonly deadlineMs?: number } = {},
): () => void {
  const asked = session.ask({
    message: () => ({ ...put(bytes), ttlMs }),
    header: (operationId) => ({ ...header, operationId, deadlineMs }),
    answered: () => {
      told.push(name);
      answered();
    },
    lost: (reason) => void told.push(`${name}: ${reason}`),
    unsendable: () => void told.push(`${name}: unsendable`),
  });
  return () => session.forget(asked);
}

const receipt = { mode: 'strict', epoch: 1, needed: 1, got: 1, replicas: [], repairs: noRepairs } as const;

/** Answers the request that was sent at position `index`. */
function answer(index: number): void {
  const operationId = sent[index]?.header.operationId ?? 0;
  node.received(encodeFrame({ ...header, operationId }, { type: 'get-reply', found: 'absent', receipt }));
}

describe('Session', () => {
  it('sends requests made before the hello in order, and delivers answers in any order', () => {
    for (const name of ['a', 'b', 'c']) ask(name, 10);
    expect(sent).toEqual([]);
    greet();
    expect(sent.map((frame) => frame.header.operationId)).toEqual([1, 2, 3]);
    answer(2);
    answer(0);
    expect(told).toEqual(['c', 'a']);
  });

  it.each([greet, () => node.opened()])(
    'reports why the node closes the link, after or instead of its hello',
    (begin) => {
      ask('a', 10);
      begin();
      const error = { type: 'error', code: 'UNAUTHENTICATED', message: 'show a certificate' } as const;
      node.received(encodeFrame({ ...header, operationId: 0 }, error));
      expect(told).toEqual(['a: the node refused: show a certificate']);
    },
  );

  it('keeps at most 7 MiB unanswered, and sends the rest in order as answers arrive', () => {
    greet();
    for (let n = 0; n < 20; n += 1) ask(`${n}`, mebibyte);
    expect(sent).toHaveLength(7);
    answer(3);
    expect(sent).toHaveLength(8);
    answer(0);
    answer(1);
    expect(sent.map((frame) => frame.header.operationId)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it('reports a request that cannot be encoded, and sends the other requests', () => {
    ask('a', 10);
    ask('b', 10, undefined, { ttlMs: -1 });
    ask('c', 10);
    greet();
    ask('d', 10, undefined, { ttlMs: 0.5 });
    expect(told).toEqual(['b: unsendable', 'd: unsendable']);
    expect(sent.map((frame) => frame.header.operationId)).toEqual([1, 3]);
    expect(isClosed).toBe(false);
  });

  it('sends a request that overflows the window, and then nothing until there is room again', () => {
    greet();
    for (let n = 0; n < 6; n += 1) ask(`${n}`, mebibyte);
    ask('large', 3 * mebibyte);
    ask('next', 10);
    answer(0);
    expect(sent).toHaveLength(7);
    answer(6);
    expect(sent).toHaveLength(8);
  });

  it('sends thousands of small requests at once', () => {
    greet();
    for (let n = 0; n < 10_000; n += 1) ask(`${n}`, 100);
    expect(sent).toHaveLength(10_000);
  });

  it('sends waiting requests before a request that an answer handler makes', () => {
    greet();
    for (let n = 0; n < 7; n += 1) ask(`${n}`, mebibyte, () => void ask('later', 10));
    ask('waited', 20);
    answer(0);
    expect(sent.slice(7).map(({ message }) => message.type === 'put' && message.value.length)).toEqual([20, 10]);
  });

  it('never sends a request that was abandoned while it waited', () => {
    greet();
    for (let n = 0; n < 7; n += 1) ask(`${n}`, mebibyte);
    const forget = ask('forgotten', 30);
    ask('kept', 40);
    forget();
    answer(0);
    expect(sent.slice(7).map(({ message }) => message.type === 'put' && message.value.length)).toEqual([40]);
  });

  it('builds the message of a waiting request only when it is sent', () => {
    greet();
    for (let n = 0; n < 7; n += 1) ask(`${n}`, mebibyte);
    let bytes = 20;
    session.ask({
      ...{ message: () => put(bytes), header: (operationId) => ({ ...header, operationId }) },
      answered: () => undefined,
      ...{ lost: () => undefined, unsendable: () => undefined },
    });
    bytes = 30;
    answer(0);
    expect(sent.slice(7).map(({ message }) => message.type === 'put' && message.value.length)).toEqual([30]);
  });

  it('keeps an abandoned request in the window until it is answered', () => {
    greet();
    const forget = Array.from({ length: 7 }, (_, n) => ask(`${n}`, mebibyte));
    ask('waits', 10);
    forget[0]?.();
    expect(sent).toHaveLength(7);
    answer(0);
    expect(sent).toHaveLength(8);
    expect(told).toEqual([]);
  });

  it('notifies all sent and unsent requests of a lost link, except abandoned requests', () => {
    greet();
    const forget = ask('forgotten', mebibyte);
    for (let n = 1; n < 7; n += 1) ask(`${n}`, mebibyte);
    ask('unsent', 10);
    forget();
    node.closed('reset');
    expect(told).toEqual([...[1, 2, 3, 4, 5, 6].map((n) => `${n}: reset`), 'unsent: reset']);
    expect(isClosed).toBe(true);
  });

  it('is stuck once its window is full and an abandoned request is overdue', async () => {
    greet();
    ask('forgotten', mebibyte)();
    await time.pass(60_000);
    ask('answered', 10);
    answer(1);
    expect(session.isStuck).toBe(false);
    for (let n = 1; n < 7; n += 1) ask(`${n}`, mebibyte);
    expect(session.isStuck).toBe(true);
    answer(0);
    expect(session.isStuck).toBe(false);
  });

  it('is stuck even with a nearly empty window once an answer is overdue and the node is silent', async () => {
    greet();
    ask('forgotten', 10)();
    await time.pass(10_000);
    expect(session.isStuck).toBe(false);
    await time.pass(1);
    expect(session.isStuck).toBe(true);
  });

  it('is not stuck while no request is abandoned, or within the grace period', async () => {
    greet();
    const forget = Array.from({ length: 7 }, (_, n) => ask(`${n}`, mebibyte));
    await time.pass(60_000);
    expect(session.isStuck).toBe(false);
    forget[0]?.();
    await time.pass(10_000);
    expect(session.isStuck).toBe(false);
    await time.pass(1);
    expect(session.isStuck).toBe(true);
  });

  it('isStuck stays false until the deadlineMs of an abandoned request is overdue, however early the request was abandoned', async () => {
    greet();
    const forget = Array.from({ length: 7 }, (_, n) => ask(`${n}`, mebibyte, undefined, { deadlineMs: 60_000 }));
    await time.pass(1000);
    for (const it of forget) it();
    await time.pass(68_999);
    expect(session.isStuck).toBe(false);
    await time.pass(2);
    expect(session.isStuck).toBe(true);
    answer(0);
    expect(session.isStuck).toBe(false);
  });

  it('is stuck once the earliest deadline is overdue, in whatever order requests were made or abandoned', async () => {
    greet();
    const forget = [60_000, 5000, 30_000].map((deadlineMs) =>
      ask('forgotten', 2 * mebibyte, undefined, { deadlineMs }),
    );
    for (const it of forget) it();
    ask('waited for', 2 * mebibyte);
    await time.pass(15_001);
    expect(session.isStuck).toBe(true);
    answer(1);
    ask('waited for', 2 * mebibyte);
    expect(session.isStuck).toBe(false);
    await time.pass(25_000);
    expect(session.isStuck).toBe(true);
  });
});
