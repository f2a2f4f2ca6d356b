import { encodeRecordMeta, encodeScanCursor, type Message, type Scan, scanFilter, type ScannedEntry } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import { putVersions, writeReply } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import { toBase64url } from '../values/base64url.ts';
import type { KvError } from '../values/errors.ts';
import { decodeKey, encodeKey } from '../values/key.ts';
import type { StandardSchema } from '../values/standard-schema.ts';
import { decodeCursor } from './scan.ts';

let cluster: FakeCluster;
let kv: KvClient;
beforeEach(async () => {
  cluster = new FakeCluster();
  kv = await cluster.connect();
});

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const asked = (): Scan[] => cluster.nodes.flatMap((node) => node.got('scan'));

function entry(key: string | Uint8Array, value: string | undefined, contentType = 'text/plain', ms = 1): ScannedEntry {
  const version = { ms, counter: 0, actor: 'a'.repeat(32) };
  const rawLength = value?.length ?? 9;
  const meta = encodeRecordMeta({ kind: 'value', version, deadline: 5000, codec: 0, rawLength, contentType });
  return { key: encodeKey(key), meta, ...(value !== undefined && { value: bytesOf(value) }) };
}

/** A schema that adds 1 to a number. */
const oneMore: StandardSchema<number> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) => (typeof value === 'number' ? { value: value + 1 } : { issues: [{ message: 'no number' }] }),
  },
};

/** Serves the keys `0` to `count - 1` in pages of the requested size, with an empty page before each page. */
function pagesOf(count: number): Behaviour {
  return (message): Message | 'silence' => {
    if (message.type !== 'scan') return 'silence';
    const at = message.cursor === undefined ? -1 : Number(new TextDecoder().decode(message.cursor));
    const cursor = (next: number): { cursor?: Uint8Array } => (next / 2 < count ? { cursor: cursorAt(next) } : {});
    if (at % 2 !== 0) return { type: 'scan-reply', entries: [], ...cursor(at + 1) };
    const first = at / 2;
    const last = Math.min(count, first + message.limit);
    const entries = Array.from({ length: last - first }, (_, index) =>
      entry(String(first + index), `v${first + index}`),
    );
    return { type: 'scan-reply', entries, ...(last < count && { cursor: cursorAt(2 * last - 1) }) };
  };
}

/** The fake nodes use plain digits as cursors. `wrapped` turns them into cursors that the client accepts. */
const cursorAt = (at: number): Uint8Array => bytesOf(String(at));

describe('a value that cannot be read', () => {
  beforeEach(() => {
    const entries = [entry('a', '1', 'application/json'), entry('b', '{', 'application/json'), entry('c', 'x')];
    cluster.everywhere(() => ({ type: 'scan-reply', entries }));
  });

  it('ends a scan with an error that names its key and has its bytes', async () => {
    const error = await cluster.failure(kv.keyspace().scan().next());
    expect(error).toMatchObject({ code: 'UNDECODABLE_VALUE', key: 'b', raw: bytesOf('{') });
    expect(error.message).toContain('key "b"');
  });

  it('is skipped and passed to onUnreadable if that option is set', async () => {
    const unreadable: unknown[] = [];
    const options = { onUnreadable: ({ key }: KvError) => unreadable.push(key) };
    const { entries } = await cluster.settle(kv.keyspace().scanPage(options));
    expect(entries.map(({ key }) => key)).toEqual(['a', 'c']);
    expect(unreadable).toEqual(['b']);
  });
});

describe('a page of a scan', () => {
  it('is requested from the owner of its first partition with bounds as bytes, and returns entries and a text cursor', async () => {
    const next = encodeScanCursor({ keyspaceId: 1, filter: 2, partition: 5, after: bytesOf('k') });
    cluster.everywhere(() => ({
      type: 'scan-reply',
      entries: [entry('a/b', '{"n":1}', 'application/json')],
      cursor: next,
    }));
    const page = await cluster.settle(
      kv.keyspace().scanPage({ prefix: 'a/', range: { gte: 'a', lt: Uint8Array.of(0xff) }, limit: 7, r: 1 }),
    );
    expect(asked()).toEqual([
      { type: 'scan', prefix: bytesOf('a/'), gte: bytesOf('a'), lt: Uint8Array.of(0xff), limit: 7, values: true, r: 1 },
    ]);
    const version = `${'1'.padStart(12, '0')}0000-${'a'.repeat(32)}`;
    const described = { version, writtenAt: 1, contentType: 'application/json', length: 7, expiresAt: 5000 };
    expect(page.entries).toEqual([{ key: 'a/b', value: { n: 1 }, ...described }]);
    expect(page.cursor).toBe(Buffer.from(next).toString('base64url'));
    await cluster.settle(kv.keyspace().scanPage({ prefix: 'a/', cursor: page.cursor }));
    expect(asked().filter(({ cursor }) => cursor !== undefined)).toMatchObject([{ cursor: next }]);
    const owners = cluster.nodes.map((node) => node.got('scan').length);
    expect(owners[0]).toBe(1);
    expect(owners[5 % 3]).toBe(1);
  });

  it('sends its order, and gt and lte as a half-open range', async () => {
    cluster.everywhere(() => ({ type: 'scan-reply', entries: [] }));
    await cluster.settle(kv.keyspace().scanPage({ range: { gt: 'a', lte: 'b' }, order: 'descending' }));
    expect(asked()).toMatchObject([{ gte: bytesOf('a\0'), lt: bytesOf('b\0'), order: 'descending' }]);
    expect(await cluster.failure(kv.keyspace().scanPage({ order: 'desc' as never }))).toMatchObject({
      code: 'INVALID_OPTION',
      message: "order must be 'ascending' or 'descending', got desc",
    });
  });

  it('returns non-UTF-8 keys as bytes, and no values with values: false', async () => {
    cluster.everywhere(() => ({
      type: 'scan-reply',
      entries: [entry('é', undefined), entry(Uint8Array.of(0xff), undefined)],
    }));
    const { entries, cursor } = await cluster.settle(kv.keyspace().scanPage({ values: false }));
    expect(entries.map(({ key, value, length }) => [key, value, length])).toEqual([
      ['é', undefined, 9],
      [Uint8Array.of(0xff), undefined, 9],
    ]);
    expect(cursor).toBeUndefined();
    expect(asked()).toMatchObject([{ values: false, prefix: new Uint8Array(0), limit: 100 }]);
  });

  it('validates its values with the schema, and reports its versions to the write clock', async () => {
    const ms = Math.trunc(cluster.time.clock.wallMs()) + 400;
    cluster.everywhere(() => ({ type: 'scan-reply', entries: [entry('a', '1', 'application/json', ms)] }));
    const numbers = kv.keyspace('default', { schema: oneMore });
    expect((await cluster.settle(numbers.scanPage())).entries).toMatchObject([{ value: 2 }]);
    cluster.everywhere(writeReply(cluster, 'applied'));
    await cluster.settle(kv.keyspace().set('a', 2));
    expect(putVersions(cluster)[0]?.ms).toBeGreaterThanOrEqual(ms);
    cluster.everywhere(() => ({ type: 'scan-reply', entries: [entry('a', 'x')] }));
    await expect(cluster.settle(numbers.scanPage())).rejects.toMatchObject({ code: 'SCHEMA' });
  });

  it('is retried at another node if one node fails, and fails as retryable if all nodes fail', async () => {
    const receipt = cluster.receipt(2, 1);
    const [first, ...others] = cluster.nodes;
    first!.behaviour = () => ({ type: 'read-failed', outcome: 'unavailable', receipt });
    for (const node of others) node.behaviour = () => ({ type: 'scan-reply', entries: [] });
    expect(await cluster.settle(kv.keyspace().scanPage())).toEqual({ entries: [], cursor: undefined });
    cluster.everywhere(() => ({ type: 'read-failed', outcome: 'unavailable', receipt }));
    await expect(cluster.settle(kv.keyspace().scanPage({ timeoutMs: 500 }))).rejects.toMatchObject({ retryable: true });
  });

  it('is refused for invalid options, either before it is sent or by the first node without a retry', async () => {
    const page = (options: object) => cluster.settle(kv.keyspace().scanPage(options));
    const good = Buffer.from(
      encodeScanCursor({ keyspaceId: 1, filter: scanFilter({ prefix: bytesOf('') }), partition: 1 }),
    );
    await expect(page({ limit: 0 })).rejects.toMatchObject({ code: 'INVALID_LIMIT' });
    await expect(page({ limit: 1025 })).rejects.toMatchObject({ code: 'INVALID_LIMIT' });
    await expect(page({ range: { gte: '' } })).rejects.toMatchObject({ code: 'KEY_EMPTY' });
    await expect(page({ prefix: 'x'.repeat(4097) })).rejects.toMatchObject({ code: 'KEY_TOO_LONG' });
    await expect(page({ cursor: Buffer.from(good.with(3, 9)).toString('base64url') })).rejects.toMatchObject({
      code: 'INVALID_CURSOR',
    });
    await expect(page({ cursor: 'ä' })).rejects.toMatchObject({ code: 'INVALID_CURSOR' });
    await expect(page({ r: 9 })).rejects.toMatchObject({ code: 'INVALID_QUORUM' });
    expect(asked()).toEqual([]);
    cluster.everywhere(() => ({ type: 'error', code: 'INVALID_CURSOR', message: 'of another keyspace' }));
    await expect(page({ cursor: good.toString('base64url') })).rejects.toMatchObject({
      code: 'INVALID_CURSOR',
      retryable: false,
    });
    expect(asked()).toHaveLength(1);
  });
});

describe('a scan', () => {
  /** Wraps the digits of the fake nodes in cursors that the client accepts as valid. */
  const wrapped =
    (behaviour: Behaviour): Behaviour =>
    (message, node) => {
      const after =
        message.type === 'scan' && message.cursor !== undefined ? message.cursor.subarray(14, -4) : undefined;
      const reply = behaviour(after === undefined ? message : ({ ...message, cursor: after } as Message), node);
      if (typeof reply === 'string' || reply.type !== 'scan-reply' || reply.cursor === undefined) return reply;
      return { ...reply, cursor: encodeScanCursor({ keyspaceId: 1, filter: 0, partition: 0, after: reply.cursor }) };
    };

  async function collect(
    options: Parameters<ReturnType<KvClient['keyspace']>['scan']>[0],
    most = Infinity,
  ): Promise<unknown[]> {
    const run = async (): Promise<unknown[]> => {
      const found: unknown[] = [];
      for await (const { key, value } of kv.keyspace().scan(options)) {
        found.push(`${String(key)}=${String(value)}`);
        if (found.length >= most) break;
      }
      return found;
    };
    return cluster.settle(run());
  }

  it('reads all pages, including empty pages, and then ends', async () => {
    cluster.everywhere(wrapped(pagesOf(7)));
    expect(await collect({ pageSize: 3 })).toEqual(Array.from({ length: 7 }, (_, n) => `${n}=v${n}`));
  });

  it('requests no more entries than its limit, and stops fetching when the loop is left', async () => {
    cluster.everywhere(wrapped(pagesOf(50)));
    expect(await collect({ pageSize: 3, limit: 4 })).toHaveLength(4);
    expect(asked().map(({ limit }) => limit)).toEqual([3, 3, 1, 1]);
    expect(await collect({ limit: 0 })).toEqual([]);
    const before = asked().length;
    expect(await collect({ pageSize: 10 }, 2)).toHaveLength(2);
    expect(asked().length - before).toBe(2);
  });

  it.each([Number.NaN, -1, -Infinity])(
    'with a limit of %d fails with INVALID_LIMIT instead of returning nothing',
    async (limit) => {
      await expect(collect({ limit })).rejects.toMatchObject({ code: 'INVALID_LIMIT' });
    },
  );
});

describe('a scan over several pages', () => {
  const next = (at: number): Uint8Array =>
    encodeScanCursor({ keyspaceId: 1, filter: 0, partition: 0, after: bytesOf(String(at)) });
  const limits = (): number[] => asked().map(({ limit }) => limit);

  it('requests larger pages from the second page on, and prefetches the next page', async () => {
    cluster.everywhere(() => ({ type: 'scan-reply', entries: [entry('a', 'x'), entry('b', 'x')], cursor: next(1) }));
    const scan = kv.keyspace().scan();
    await cluster.settle(scan.next());
    await cluster.settle(scan.next());
    expect(limits()).toEqual([100]);
    await cluster.settle(scan.next());
    await cluster.time.pass(100);
    expect(limits()).toEqual([100, 1024, 1024]);
    expect(await cluster.settle(scan.return())).toEqual({ done: true, value: undefined });
    expect(await cluster.settle(scan.next())).toEqual({ done: true, value: undefined });
  });

  it('answers concurrent next() calls in order, and throws its error only once', async () => {
    let pages = 0;
    cluster.everywhere(() => {
      pages += 1;
      if (pages > 2) return { type: 'error', code: 'INVALID_CURSOR', message: 'no' };
      return { type: 'scan-reply', entries: [entry(`${pages}a`, 'x'), entry(`${pages}b`, 'x')], cursor: next(pages) };
    });
    const scan = kv.keyspace().scan();
    const steps = Array.from({ length: 6 }, async () => {
      try {
        const { value } = await scan.next();
        return value?.key;
      } catch (error) {
        return (error as KvError).code;
      }
    });
    expect(await cluster.settle(Promise.all(steps))).toEqual(['1a', '1b', '2a', '2b', 'INVALID_CURSOR', undefined]);
  });
});

describe('cursors and keys as text', () => {
  it('survive a round trip, and cursors are standard base64url', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 1, maxLength: 60 }), (bytes) => {
        expect(toBase64url(bytes)).toBe(Buffer.from(bytes).toString('base64url'));
        expect(decodeCursor(toBase64url(bytes))).toEqual(bytes);
        expect(encodeKey(decodeKey(bytes))).toEqual(bytes);
      }),
    );
    for (const text of ['', 'A', 'AB=', 'AB', 'a b', 'é', 'AAB']) {
      const isOne = Buffer.from(text, 'base64url').toString('base64url') === text && text !== '';
      if (!isOne) expect(() => decodeCursor(text)).toThrow('pass the cursor unchanged');
    }
    expect(decodeKey(bytesOf('\uFEFFa'))).toBe('\uFEFFa');
  });
});

describe('scanPage', () => {
  it.each<[object, number]>([
    [{ pageSize: 5 }, 5],
    [{ pageSize: '5' }, 5],
    [{ pageSize: 5, limit: 7 }, 7],
    [{ pageSize: 5000 }, 1024],
    [{ pageSize: 2.5 }, 2],
    [{ pageSize: 0 }, 100],
    [{ pageSize: null }, 100],
    [{ pageSize: 'all' }, 100],
  ])('with %j asks for %i entries', async (options, limit) => {
    cluster.everywhere(pagesOf(1));
    await cluster.settle(kv.keyspace().scanPage(options));
    expect(asked()).toMatchObject([{ limit }]);
  });
});
