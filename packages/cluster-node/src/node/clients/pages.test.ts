/** A client's page reaches each replica in one message, and each of its keys keeps its own outcome. */
import { setImmediate } from 'node:timers/promises';
import { zeroStamp } from '@kv/quorum';
import { decodeFrame, encodeFrame, type Message, type WriteReply } from '@kv/wire';
import type { Page } from '@kv/wire/internal';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Handshake } from '../../cluster/calls/handshake.ts';
import { Replica } from '../../replica/replica.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';
import type { ClusterNode } from '../cluster-node.ts';

type Carried = Page['parts'][number]['message'];

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const keys = [...'abcdef'];
const get = (key: string): Carried => ({ type: 'get', key: bytesOf(key), want: 'value' });
const put = (key: string, text = key, more = {}): Carried => {
  const value = bytesOf(text);
  return { type: 'put', key: bytesOf(key), contentType: 'a/b', codec: 0, rawLength: value.length, value, ...more };
};
const applied = { type: 'write-reply', outcome: 'applied' };
const found = (text: string) => ({ type: 'get-reply', found: 'found', value: bytesOf(text) });

async function startCluster() {
  const keyspaces = [
    { name: 'expiring', replicas: 3, ttlMs: 5000 },
    { name: 'strong', replicas: 3, mode: 'strong' as const },
  ];
  const cluster = await TestCluster.start({ turn: () => setImmediate(), keyspaces });
  await cluster.elapse(1000);
  const [first, second, third] = cluster.members as [TestMember, TestMember, TestMember];
  const node = first.node as ClusterNode;
  const sent: string[] = [];
  cluster.tap(
    ({ type }) => void (/^(member-page|replica-(read|write)|hint-write|register-query)/.test(type) && sent.push(type)),
  );
  /** Returns the answers in the order of the requests. */
  const send = async (messages: readonly Carried[], keyspaceId = 1): Promise<Message[]> => {
    const parts = messages.map((message, index) => ({ operationId: index + 1, deadlineMs: 2000, message }));
    const header = { operationId: 0, epoch: node.topology.epoch, keyspaceId, deadlineMs: 0, stamp: zeroStamp };
    const answers: Message[] = [];
    let isOver = false;
    sent.length = 0;
    node.serve(encodeFrame(header, { type: 'page', parts }), (frame, left, hasMore) => {
      const answer = decodeFrame(frame.slice());
      answers[answer.header.operationId - 1] = answer.message;
      isOver = hasMore === false;
      left();
    });
    await cluster.elapseUntil(() => isOver);
    await cluster.elapse(1);
    return answers;
  };
  return { cluster, node, second, third, sent, send };
}

async function ownCluster() {
  const started = await startCluster();
  onTestFinished(() => started.cluster.close());
  return started;
}

describe('a page of a client', () => {
  let shared: Awaited<ReturnType<typeof startCluster>>;
  beforeAll(async () => void (shared = await startCluster()));
  afterAll(() => shared.cluster.close());

  it('of writes takes one message to each replica, and one back', async () => {
    const { node, sent, send } = shared;
    expect(await send(keys.map((key) => put(key)))).toMatchObject(keys.map(() => applied));
    expect(sent.toSorted()).toEqual(['', '', '-reply', '-reply'].map((end) => `replica-write-many${end}`));
    expect(node.admission.heldBytes).toBe(0);
  });

  it('of writes has the receipts of single writes', async () => {
    const [, paged] = await shared.send([put('a'), put('b')]);
    const [single] = await shared.send([put('b')]);
    for (const reply of [paged, single] as WriteReply[]) {
      const durable = reply.receipt.replicas.filter(({ answer }) => answer === 'applied');
      expect(reply).toMatchObject({ certain: true, receipt: { mode: 'strict', needed: 2, got: 2 } });
      expect(durable.map(({ version }) => version)).toEqual([reply.version, reply.version]);
    }
  });

  it('of gets takes one message, and has the receipts of single gets', async () => {
    const { sent, send } = shared;
    await send(keys.map((key) => put(key)));
    const answers = await send(keys.map(get));
    expect(answers).toMatchObject(keys.map(found));
    expect(sent).toEqual(['replica-read-many', 'replica-read-many-reply']);
    const withoutPlaces = (answer: Message | undefined): string =>
      JSON.stringify(answer, (name, value: unknown) =>
        name === 'replica' || name === 'latencyMs' ? undefined : value,
      );
    const [single] = await send([get('c')]);
    expect(withoutPlaces(answers[2])).toBe(withoutPlaces(single));
  });

  it('of gets in a strong keyspace takes one message to each asked replica', async () => {
    const { sent, send } = shared;
    expect(await send(keys.map(get), 3)).toMatchObject(keys.map(() => ({ found: 'absent' })));
    expect(new Set(sent)).toEqual(new Set(['member-page']));
  });

  it('gives each key its own outcome', async () => {
    const { cluster, send } = shared;
    const version = { ms: cluster.time.wallMs() - 500, counter: 0, actor: 'a'.repeat(32) };
    await send([put('newer')]);
    expect(await send([put('g'), put('newer', 'old', { version }), put('h', 'h', { w: 4 })])).toMatchObject([
      applied,
      { outcome: 'superseded' },
      { type: 'error', code: 'INVALID_QUORUM' },
    ]);
  });

  it('lets the last write of a repeated key win', async () => {
    await shared.send([put('twice', 'first'), put('twice', 'last')]);
    expect(await shared.send([get('twice')])).toMatchObject([found('last')]);
  });

  it("gives each value the keyspace's time to live", async () => {
    const { cluster, send } = shared;
    await send([put('a'), put('b', 'b', { ttlMs: 0 })], 2);
    await cluster.elapse(6000);
    expect(await send([get('a'), get('b')], 2)).toMatchObject([{ found: 'absent' }, found('b')]);
  });

  it('may mix gets and writes', async () => {
    expect(await shared.send([put('i'), get('none')])).toMatchObject([applied, { found: 'absent' }]);
  });

  it('is refused key by key in an unknown keyspace', async () => {
    const refused = { type: 'error', code: 'UNKNOWN_KEYSPACE' };
    expect(await shared.send([put('a'), put('b')], 9)).toMatchObject([refused, refused]);
  });
});

it('a page of gets returns the newer value that its coordinator has missed', async () => {
  const { cluster, node, second, send } = await ownCluster();
  await send(keys.map((key) => put(key)));
  const [first] = cluster.members as [TestMember];
  first.intercept = (frame, from) => {
    if (!decodeFrame(frame).message.type.endsWith('-write')) node.receive(from, frame);
  };
  await cluster.put(second, 'c', 'newer');
  expect(await send(keys.map(get))).toMatchObject(keys.map((key) => found(key === 'c' ? 'newer' : key)));
});

it.each(['second', 'third'] as const)('pages get strict quorums beside a silent %s node', async (name) => {
  const started = await ownCluster();
  const { send } = started;
  await send(keys.map((key) => put(key)));
  started[name].intercept = () => undefined;
  const receipt = { mode: 'strict', got: 2 };
  expect(await send(keys.map(get))).toMatchObject(keys.map((key) => ({ ...found(key), receipt })));
  expect(await send(keys.map((key) => put(key)))).toMatchObject(keys.map(() => ({ ...applied, receipt })));
});

it('an owner that misses a page gets its keys as hints, and the other owners get them once', async () => {
  const { cluster, second, third, send } = await ownCluster();
  third.intercept = (frame, from) => {
    if (decodeFrame(frame).message.type !== 'replica-write-many') third.node?.receive(from, frame);
  };
  expect(await send(keys.map((key) => put(key)))).toMatchObject(keys.map(() => applied));
  expect(third.node?.counters.replicaWrites).toBe(0);
  await cluster.elapse(15_000);
  expect([second, third].map(({ node }) => node?.counters.replicaWrites)).toEqual([keys.length, keys.length]);
});

it('a key that every owner refuses is rejected, and the other keys of its page are applied', async () => {
  const { send } = await ownCluster();
  const write = Reflect.get(Replica.prototype, 'write');
  using _ = vi.spyOn(Replica.prototype, 'write').mockImplementation(function (this: Replica, ...given) {
    if (given[0].key[0] === bytesOf('c')[0]) given[3]('DISK_FULL');
    else write.apply(this, given);
  });
  const rejected = { outcome: 'rejected', reason: 'refused' };
  expect(await send(keys.map((key) => put(key)))).toMatchObject(keys.map((key) => (key === 'c' ? rejected : applied)));
});

it('a page is not acknowledged while only one owner has it', async () => {
  const { second, third, send } = await ownCluster();
  for (const member of [second, third]) member.intercept = () => undefined;
  expect(await send(keys.map((key) => put(key)))).toMatchObject(keys.map(() => ({ outcome: 'unknown' })));
});

it('a page of gets does not wait behind pages of writes that wait for a silent owner', async () => {
  const { cluster, node, third, send } = await ownCluster();
  await send(keys.map((key) => put(key)));
  third.intercept = () => undefined;
  const header = { operationId: 0, epoch: node.topology.epoch, keyspaceId: 1, deadlineMs: 0, stamp: zeroStamp };
  let answered = 0;
  for (let page = 0; page < 8; page += 1) {
    const parts = Array.from({ length: 128 }, (_, index) => {
      return { operationId: index + 1, deadlineMs: 5000, message: put(`${page} ${index}`, 'a', { w: 3 }) };
    });
    node.serve(encodeFrame(header, { type: 'page', parts }), (_, left) => {
      answered += 1;
      left();
    });
  }
  await cluster.elapse(10);
  expect(await send(keys.map(get))).toMatchObject(keys.map(found));
  expect(answered).toBe(0);
});

it('the receipt of a key that waits for a silent owner has the latencies of the other owners', async () => {
  const { third, send } = await ownCluster();
  third.intercept = () => undefined;
  const [reply] = (await send(keys.map((key) => put(key, key, { w: 3 })))) as WriteReply[];
  const durable = reply?.receipt.replicas.filter(({ role, answer }) => role === 'primary' && answer === 'applied');
  expect(reply?.outcome).toBe('unknown');
  // The key continues alone after 500 ms of virtual time.
  expect(durable?.map(({ latencyMs = Infinity }) => latencyMs < 500)).toEqual([true, true]);
});

it('a page goes key by key to a replica of 0.12.0', async () => {
  const { third, sent, send } = await ownCluster();
  const spy = vi
    .spyOn(Handshake.prototype, 'knowsRelease')
    .mockImplementation((member, release) => member !== third.id || release <= 12);
  onTestFinished(() => spy.mockRestore());
  expect(await send(keys.map((key) => put(key)))).toMatchObject(keys.map(() => applied));
  expect(sent.filter((type) => type === 'replica-write')).toHaveLength(keys.length);
});
