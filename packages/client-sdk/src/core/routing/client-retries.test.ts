import { beforeEach, describe, expect, it } from 'vitest';
import { found, putVersions, refuse, writeReply } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { KvError } from '../values/errors.ts';

let cluster: FakeCluster;
let values: Keyspace;

beforeEach(async () => {
  cluster = new FakeCluster();
  const kv = await cluster.connect();
  values = kv.keyspace();
});

/** Sends more large writes at once than the nodes' windows hold, and returns the outcomes of their errors. */
async function burst(timeoutMs: number): Promise<unknown[]> {
  const large = new Uint8Array(2 * 1024 * 1024);
  const calls = Array.from({ length: 20 }, (_, n) => values.set(`${n}`, large, { timeoutMs }));
  return (await Promise.allSettled(calls)).map(
    (call) => call.status === 'rejected' && (call.reason as KvError).outcome,
  );
}

let asked: FakeNode[] = [];
beforeEach(() => {
  asked = [];
});

/** True for the node that got the first request of the test. */
function firstAsked(node: FakeNode): boolean {
  asked.push(node);
  return asked[0] === node;
}

function breakFirst(count: number): void {
  let broken = 0;
  cluster.everywhere((message, node) =>
    (broken += 1) <= count ? 'break' : writeReply(cluster, 'applied')(message, node),
  );
}

describe('a write that is tried again', () => {
  it('goes to another node with the same version when the link breaks', async () => {
    breakFirst(1);
    const result = await cluster.settle(values.set('a', 'x'));
    expect(result.outcome).toBe('applied');
    expect(putVersions(cluster)).toHaveLength(2);
    expect(new Set(putVersions(cluster).map((version) => JSON.stringify(version))).size).toBe(1);
  });

  it('goes to another node with the same version when the first node refuses it', async () => {
    cluster.node(0).behaviour = refuse('NOT_READY');
    cluster.node(1).behaviour = refuse('NOT_READY');
    const result = await cluster.settle(values.set('a', 'x'));
    expect(result.outcome).toBe('applied');
    expect(new Set(putVersions(cluster).map((version) => JSON.stringify(version))).size).toBe(1);
  });

  it.each(['put', 'strong put', 'atomic change'] as const)(
    'stays at a busy node while the next node is busy too: %s',
    async (kind) => {
      cluster.further.push({
        ...cluster.topology().keyspaces[0]!,
        id: 2,
        name: 'strong',
        mode: 'strong',
        sloppy: false,
      });
      const strong = (await cluster.connect()).keyspace('strong');
      cluster.everywhere((message, node) => {
        asked.push(node);
        return refuse('BUSY')(message, node);
      });
      const countAskedNodes = async (timeoutMs: number): Promise<number> => {
        asked = [];
        if (kind === 'atomic change') await cluster.failure(strong.atomic().set('a', 'x').commit({ timeoutMs }));
        else await cluster.failure((kind === 'put' ? values : strong).set('a', 'x', { timeoutMs }));
        return new Set(asked).size;
      };
      expect(await countAskedNodes(1000)).toBe(3);
      expect(await countAskedNodes(1000)).toBe(1);
      expect(asked.length).toBeGreaterThan(2);
      expect(await countAskedNodes(10_000)).toBeGreaterThan(1);
    },
  );

  it.each([
    ['may have happened', 'break', true],
    ['was refused', 'BUSY', undefined],
  ] as const)(
    'marks the retry of an atomic change only if the first attempt is in doubt: the attempt %s',
    async (_, first, retry) => {
      cluster.further.push({
        ...cluster.topology().keyspaces[0]!,
        id: 2,
        name: 'strong',
        mode: 'strong',
        sloppy: false,
      });
      const strong = (await cluster.connect()).keyspace('strong');
      const marks: unknown[] = [];
      cluster.everywhere((message, node) => {
        marks.push('retry' in message ? message.retry : undefined);
        return marks.length === 1 && first === 'break' ? first : refuse('BUSY')(message, node);
      });
      await cluster.failure(strong.atomic().set('a', 'x').commit({ timeoutMs: 500 }));
      expect(marks.slice(0, 2)).toEqual([undefined, retry]);
    },
  );

  it('is not sent after its deadline if the process was blocked during the backoff', async () => {
    cluster.everywhere(refuse('NOT_READY'));
    const failing = values.set('a', 'x', { timeoutMs: 1000 }).catch((error: unknown) => error);
    await cluster.time.pass(20);
    const sent = putVersions(cluster).length;
    cluster.time.stall(2000);
    expect(await cluster.settle(failing)).toMatchObject({ outcome: 'rejected' });
    await cluster.time.pass(10);
    expect(putVersions(cluster)).toHaveLength(sent);
  });

  it('does not go from a busy node to one that has failed, where its outcome would be unknown', async () => {
    cluster.everywhere((message, node) => (firstAsked(node) ? 'break' : writeReply(cluster, 'applied')(message, node)));
    await cluster.settle(values.set('a', 'x'));
    cluster.everywhere((message, node) => (firstAsked(node) ? 'break' : refuse('BUSY')(message, node)));
    const error = await cluster.failure(values.set('a', 'x', { timeoutMs: 900 }));
    expect(error).toMatchObject({ code: 'BUSY', outcome: 'rejected' });
  });

  it('backs off after a busy node, and fails as BUSY if all nodes stay busy', async () => {
    cluster.node(0).behaviour = refuse('BUSY');
    cluster.node(1).behaviour = refuse('BUSY');
    cluster.node(2).behaviour = refuse('BUSY');
    const startedAt = cluster.time.now;
    const error = await cluster.failure(values.set('a', 'x', { timeoutMs: 60_000 }));
    expect(error).toMatchObject({ code: 'BUSY', outcome: 'rejected', retryable: true });
    expect(cluster.time.now - startedAt).toBeGreaterThanOrEqual(30_000);
    expect(cluster.time.now - startedAt).toBeLessThan(30_600);
    expect(putVersions(cluster).length).toBeLessThan(100);
    expect(await cluster.failure(values.set('a', 'x', { timeoutMs: 500 }))).toMatchObject({
      code: 'BUSY',
      outcome: 'rejected',
    });
    cluster.node(2).behaviour = writeReply(cluster, 'applied');
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
    cluster.node(2).behaviour = refuse('BUSY');
    expect(await cluster.failure(values.get('a', { timeoutMs: 500 }))).toMatchObject({
      code: 'BUSY',
      outcome: undefined,
    });
  });

  it('fails as BUSY without being sent after half of its timeout in the queue', async () => {
    cluster.everywhere(() => 'silence');
    const others = burst(100);
    await cluster.time.pass(10);
    const startedAt = cluster.time.now;
    const error = await cluster.failure(values.set('a', 'x', { timeoutMs: 40 }));
    expect(cluster.time.now - startedAt).toBe(20);
    expect(error).toMatchObject({ code: 'BUSY', outcome: 'rejected', retryable: true });
    expect(new Set(await cluster.settle(others))).toEqual(new Set(['unknown', 'rejected']));
    const keys = cluster.nodes.flatMap((node) => node.got('put').map(({ key }) => new TextDecoder().decode(key)));
    expect(keys).not.toContain('a');
  });

  it('is not resent to busy nodes in the second half of its timeout', async () => {
    cluster.everywhere(refuse('BUSY'));
    const startedAt = cluster.time.now;
    const error = await cluster.failure(values.set('a', 'x', { timeoutMs: 4000 }));
    expect(error).toMatchObject({ code: 'BUSY', outcome: 'rejected' });
    expect(cluster.time.now - startedAt).toBeGreaterThanOrEqual(2000);
    expect(cluster.time.now - startedAt).toBeLessThan(2600);
  });

  it('fails as BUSY and rejected if the send window of its connection stays full for half of its timeout', async () => {
    cluster = new FakeCluster(1);
    values = (await cluster.connect()).keyspace();
    cluster.node(0).worksForMs = 1000;
    cluster.route = () => 'dropped';
    await cluster.settle(burst(100));
    const error = await cluster.failure(values.set('a', 'x', { timeoutMs: 1000 }));
    expect(error).toMatchObject({ code: 'BUSY', outcome: 'rejected' });
  });

  it('is rejected, not unknown, if the node times out, because the node gets an earlier deadline than the call', async () => {
    cluster.everywhere((message, node) => {
      node.worksForMs = node.received.at(-1)!.header.deadlineMs;
      return writeReply(cluster, 'rejected', { reason: 'deadline' })(message, node);
    });
    expect(await cluster.failure(values.set('a', 'x', { timeoutMs: 70 }))).toMatchObject({ outcome: 'rejected' });
  });

  it('uses a new link to a node whose window is full of unanswered requests', async () => {
    cluster.everywhere(() => 'silence');
    await cluster.settle(burst(1000));
    cluster.everywhere(writeReply(cluster, 'applied'));
    const dialed = cluster.dials.length;
    await cluster.time.pass(11_000);
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
    expect(cluster.dials.length).toBeGreaterThan(dialed);
  });

  it('uses new links if the old links are dead but were never closed', async () => {
    cluster.everywhere(() => 'silence');
    expect((await cluster.failure(values.set('a', 'x'))).code).toBe('WRITE_UNKNOWN');
    cluster.everywhere(writeReply(cluster, 'applied'));
    const dialed = cluster.dials.length;
    await cluster.time.pass(11_000);
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
    expect(cluster.dials.length).toBeGreaterThan(dialed);
  });

  it('hedges to the next node if the first node is silent, and uses the first answer', async () => {
    cluster.everywhere((message, node) =>
      firstAsked(node) ? 'silence' : writeReply(cluster, 'applied')(message, node),
    );
    const startedAt = cluster.time.now;
    await cluster.settle(values.set('a', 'x', { timeoutMs: 4000 }));
    expect(cluster.time.now - startedAt).toBeGreaterThanOrEqual(75);
    expect(cluster.time.now - startedAt).toBeLessThan(90);
  });

  it('hedges past a silent node before a signal aborts it after 300 ms', async () => {
    cluster.everywhere((message, node) =>
      firstAsked(node) ? 'silence' : writeReply(cluster, 'applied')(message, node),
    );
    const abort = new AbortController();
    cluster.time.set(300, () => abort.abort());
    expect((await cluster.settle(values.set('a', 'x', { signal: abort.signal }))).outcome).toBe('applied');
  });

  it('hedges later at nodes that are far away', async () => {
    cluster = new FakeCluster();
    for (const node of cluster.nodes) node.worksForMs = 200;
    values = (await cluster.connect()).keyspace();
    for (let n = 0; n < 12; n += 1) await cluster.settle(values.set(`${n}`, 'x'));
    await cluster.time.pass(1000);
    const before = putVersions(cluster).length;
    for (let n = 0; n < 12; n += 1) await cluster.settle(values.set(`${n}`, 'x'));
    expect(putVersions(cluster)).toHaveLength(before + 12);
  });

  it('does not hedge for a quarter of its timeout while its node answers other requests', async () => {
    const empty = found(cluster, 'text/plain', new Uint8Array(0));
    cluster.everywhere((message, node) => (message.type === 'get' ? empty(message, node) : 'silence'));
    for (let ms = 0; ms < 4000; ms += 50) cluster.time.set(ms, () => void values.get('a'));
    void values.set('a', 'x', { timeoutMs: 16_000 }).catch(() => undefined);
    await cluster.time.pass(3990);
    expect(putVersions(cluster)).toHaveLength(1);
  });

  it('never hedges while its node answers other requests and refuses some as busy', async () => {
    const empty = found(cluster, 'text/plain', new Uint8Array(0));
    let gets = 0;
    const read: Behaviour = (...given) => ((gets += 1) % 10 === 0 ? refuse('BUSY') : empty)(...given);
    cluster.everywhere((message, node) => (message.type === 'get' ? read(message, node) : 'silence'));
    for (let ms = 0; ms < 4000; ms += 50) cluster.time.set(ms, () => void values.get('a'));
    expect((await cluster.failure(values.set('a', 'x', { timeoutMs: 4000 }))).code).toBe('WRITE_UNKNOWN');
    expect(putVersions(cluster)).toHaveLength(1);
  });

  it('avoids a node that was silent until that node answers again', async () => {
    cluster.everywhere((message, node) =>
      node === asked[0] || firstAsked(node) ? 'silence' : writeReply(cluster, 'applied')(message, node),
    );
    await cluster.settle(values.set('a', 1));
    const startedAt = cluster.time.now;
    for (let number = 0; number < 20; number += 1) await cluster.settle(values.set('a', number));
    expect(cluster.time.now - startedAt).toBeLessThan(500);
  });

  it('is unknown if one node may have applied it, even if the other nodes reject it', async () => {
    cluster.everywhere((message, node) =>
      firstAsked(node) ? 'break' : writeReply(cluster, 'rejected')(message, node),
    );
    const error = await cluster.failure(values.set('a', 'x'));
    expect(error).toMatchObject({ code: 'WRITE_UNKNOWN', outcome: 'unknown' });
    expect(error.receipt).toMatchObject({ needed: 2, got: 1 });
  });

  it('is rejected when every node said that nothing was stored', async () => {
    cluster.everywhere(writeReply(cluster, 'rejected', { reason: 'too-few-replicas' }));
    const error = await cluster.failure(values.set('a', 'x'));
    expect(error).toMatchObject({ code: 'TOO_FEW_REPLICAS', outcome: 'rejected', retryable: true });
    expect(error.receipt?.replicas.map(({ name }) => name)).toEqual(['node-1', 'node-2', 'node-3']);
    expect(putVersions(cluster).length).toBeGreaterThan(3);
    expect(putVersions(cluster).length).toBeLessThan(30);
  });

  it('succeeds once the cluster is back, however often it was refused until then', async () => {
    cluster.everywhere(refuse('NOT_READY'));
    cluster.time.set(4000, () => cluster.everywhere(writeReply(cluster, 'applied')));
    const startedAt = cluster.time.now;
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
    expect(cluster.time.now - startedAt).toBeLessThan(4600);
  });

  it('finds a node that came back under another address', async () => {
    const [first, second, third] = cluster.nodes;
    for (const node of [second!, third!]) cluster.stop(node);
    first!.behaviour = refuse('NOT_READY');
    cluster.time.set(1000, () => {
      second!.address = '127.0.0.1:7999';
      second!.isUp = true;
      second!.behaviour = writeReply(cluster, 'applied');
      cluster.epoch += 1;
    });
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
  });

  it('learns that two nodes have exchanged their addresses, though the epoch stays and no link is lost', async () => {
    const kv = await cluster.connect();
    const [, second, third] = cluster.nodes;
    [second!.address, third!.address] = [third!.address, second!.address];
    cluster.everywhere(writeReply(cluster, 'applied'));
    for (let key = 0; key < 20; key += 1) await cluster.settle(kv.keyspace().set(`${key}`, 'x'));
    expect(kv.cluster.members.map(({ address }) => address)).toEqual(cluster.nodes.map(({ address }) => address));
  });

  it('is rejected when no node could be reached at all', async () => {
    for (const node of cluster.nodes) cluster.stop(node);
    await cluster.time.pass(10);
    const error = await cluster.failure(values.set('a', 'x'));
    expect(error).toMatchObject({ code: 'UNREACHABLE', outcome: 'rejected', retryable: true });
  });

  it.each(['VALUE_TOO_LARGE', 'NOT_SUPPORTED', 'INVALID_CONTENT_TYPE'] as const)(
    'is not retried at another node after %s',
    async (code) => {
      cluster.everywhere(refuse(code));
      const error = await cluster.failure(values.set('a', 'x'));
      expect(error).toMatchObject({ code, outcome: 'rejected', retryable: false, message: `because of ${code}` });
      expect(putVersions(cluster)).toHaveLength(1);
    },
  );

  it('keeps its version after STAMP_TOO_FAR_AHEAD if an earlier attempt may have been applied', async () => {
    cluster.everywhere((message, node) => (firstAsked(node) ? 'break' : refuse('STAMP_TOO_FAR_AHEAD')(message, node)));
    expect(await cluster.failure(values.set('a', 1))).toMatchObject({ code: 'WRITE_UNKNOWN' });
    expect(new Set(putVersions(cluster).map((version) => JSON.stringify(version))).size).toBe(1);
  });

  it('keeps its version if it is a delete', async () => {
    breakFirst(1);
    expect((await cluster.settle(values.delete('a'))).outcome).toBe('applied');
    const stamps = cluster.nodes.flatMap((node) => node.got('delete').map(({ version }) => JSON.stringify(version)));
    expect(stamps).toHaveLength(2);
    expect(new Set(stamps).size).toBe(1);
  });
});

describe('a write that one node refuses while another has not answered yet', () => {
  /** The first node is slow enough for a hedge, and reacts as `first` says. The others refuse at once. */
  function refuseAfterHedging(first: Behaviour, code = 'MEMBERS_TOO_OLD'): void {
    cluster.everywhere((message, node) => {
      const isFirst = firstAsked(node);
      node.worksForMs = isFirst ? 200 : 0;
      return (isFirst ? first : refuse(code))(message, node);
    });
  }

  it('is rejected once the slow node has refused the write too, and goes to no third node', async () => {
    refuseAfterHedging(refuse('MEMBERS_TOO_OLD'));
    expect(await cluster.failure(values.set('a', 'x'))).toMatchObject({ code: 'MEMBERS_TOO_OLD', outcome: 'rejected' });
    expect(putVersions(cluster)).toHaveLength(2);
  });

  it('is rejected with the first refusal if the slow node was not ready', async () => {
    refuseAfterHedging(refuse('NOT_READY'), 'FORBIDDEN');
    expect(await cluster.failure(values.set('a', 'x'))).toMatchObject({ code: 'FORBIDDEN', outcome: 'rejected' });
    expect(putVersions(cluster)).toHaveLength(2);
  });

  it('waits for the slow node after BUSY, as long as the slow node is responsive', async () => {
    cluster.everywhere((message, node) => {
      const isFirst = firstAsked(node);
      node.worksForMs = isFirst ? 900 : 0;
      cluster.time.set(10, () => (node.worksForMs = 0));
      return (isFirst ? writeReply(cluster, 'applied') : refuse('BUSY'))(message, node);
    });
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
    expect(putVersions(cluster)).toHaveLength(2);
  });

  it('is retried after BUSY if the slow node stays silent', async () => {
    cluster.everywhere((message, node) => {
      if (firstAsked(node)) node.worksForMs = 60_000;
      return (asked.length === 2 ? refuse('BUSY') : writeReply(cluster, 'applied'))(message, node);
    });
    const startedAt = cluster.time.now;
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
    expect(cluster.time.now - startedAt).toBeLessThan(200);
  });

  it('is retried beyond the default timeout while nodes are busy, even if a frozen node may have received the write', async () => {
    const busyUntil = cluster.time.now + 20_000;
    cluster.everywhere((message, node) => {
      if (firstAsked(node)) node.worksForMs = 60_000;
      return (cluster.time.now < busyUntil ? refuse('BUSY') : writeReply(cluster, 'applied'))(message, node);
    });
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
  });

  it('succeeds if the slow node applies the write', async () => {
    refuseAfterHedging(writeReply(cluster, 'applied'), 'FORBIDDEN');
    expect((await cluster.settle(values.set('a', 'x'))).outcome).toBe('applied');
  });

  it.each(['silence', 'break'] as const)(
    'has an unknown outcome, and its error names the refusal, after a %s at the slow node',
    async (reaction) => {
      refuseAfterHedging(() => reaction, 'FORBIDDEN');
      const error = await cluster.failure(values.set('a', 'x'));
      expect(error).toMatchObject({ code: 'WRITE_UNKNOWN', cause: { code: 'FORBIDDEN' } });
    },
  );
});
