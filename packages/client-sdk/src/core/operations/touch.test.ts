import { compareVersions } from '@kv/quorum';
import { encodeRecordMeta, type Message } from '@kv/wire';
import { packQuorum } from '@kv/wire/internal';
import { beforeEach, describe, expect, it } from 'vitest';
import { aVersion, found, writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { Keyspace } from '../api/keyspace.ts';

let cluster: FakeCluster;
let values: Keyspace;

beforeEach(async () => {
  cluster = new FakeCluster();
  const kv = await cluster.connect();
  values = kv.keyspace();
});

const stored = new TextEncoder().encode('{"n": 1.10}');
const absent = (): Message => ({ type: 'get-reply', found: 'absent', receipt: cluster.receipt(2, 2) });
const puts = () => cluster.nodes.flatMap((node) => node.got('put'));

describe('touch', () => {
  it('rewrites the same bytes with a new time to live, and a backdated version so that missed writes win', async () => {
    const read = found(cluster, 'application/json', stored);
    cluster.everywhere((message, node) =>
      (message.type === 'get' ? read : writeReply(cluster, 'applied'))(message, node),
    );
    const now = cluster.time.clock.wallMs();
    expect(await cluster.settle(values.touch('a', { ttlMs: 9000 }))).toBe(true);
    const [put] = puts();
    expect(put).toMatchObject({ contentType: 'application/json', ttlMs: 9000, value: stored });
    expect(put?.version?.ms).toBeLessThanOrEqual(now - 14 * 60_000);
    expect(compareVersions(put!.version!, aVersion)).toBeGreaterThan(0);
  });

  it.each([
    ['one', 2],
    ['all', 3],
  ] as const)(
    'reads from at least a majority if the read level is %s, unless the call sets r',
    async (readLevel, r) => {
      const [keyspace] = cluster.topology().keyspaces;
      cluster.further.push({ ...keyspace!, id: 2, name: 'other', readLevel });
      cluster.everywhere(absent);
      const kv = await cluster.connect();
      await cluster.settle(kv.keyspace('other').touch('a'));
      await cluster.settle(kv.keyspace('other').touch('a', { r: 1 }));
      expect(cluster.nodes.flatMap((node) => node.got('get').map((get) => get.r))).toEqual([r, 1]);
    },
  );

  it('reads with local-quorum if the read level is local-one', async () => {
    const [keyspace] = cluster.topology().keyspaces;
    cluster.further.push({ ...keyspace!, id: 2, name: 'other', readLevel: 'local-one' });
    cluster.everywhere(absent);
    const kv = await cluster.connect();
    await cluster.settle(kv.keyspace('other').touch('a'));
    const asked = cluster.nodes.flatMap((node) => node.got('get').map((get) => get.r));
    expect(asked).toEqual([packQuorum(2, 'local-quorum')]);
  });

  it('writes a higher version than the one it read, even if that version is brand new', async () => {
    const version = { ...aVersion, ms: cluster.time.clock.wallMs() };
    const read = found(cluster, 'text/plain', stored, version);
    cluster.everywhere((message, node) =>
      (message.type === 'get' ? read : writeReply(cluster, 'applied'))(message, node),
    );
    await cluster.settle(values.touch('a'));
    expect(compareVersions(puts()[0]!.version!, version)).toBeGreaterThan(0);
  });

  it('reads again if another write won, and returns false if the key is then deleted', async () => {
    let reads = 0;
    const read = found(cluster, 'text/plain', stored);
    const winner = { ...aVersion, ms: 5 };
    cluster.everywhere((message, node) => {
      if (message.type !== 'get') return writeReply(cluster, 'superseded', { winner })(message, node);
      return (reads += 1) === 1 ? read(message, node) : absent();
    });
    expect(await cluster.settle(values.touch('a', { ttlMs: 1 }))).toBe(false);
    expect(puts()).toHaveLength(1);
  });

  it('returns true without another write if a later touch has won', async () => {
    values = (await cluster.connect()).keyspace();
    const winner = { ...aVersion, ms: 5 };
    const content = { contentType: 'text/plain', codec: 0, rawLength: stored.length };
    cluster.everywhere((message, node) => {
      if (message.type !== 'get') return writeReply(cluster, 'superseded', { winner })(message, node);
      // The first two reads return deadlines that earlier touches have set.
      const deadline =
        puts().length < 2
          ? cluster.time.clock.wallMs() + 1000
          : (puts()[1]?.deadline ?? cluster.time.clock.wallMs() + 9000);
      const meta = encodeRecordMeta({ kind: 'value', version: aVersion, deadline, ...content });
      return { type: 'get-reply', found: 'found', meta, value: stored, receipt: cluster.receipt(2, 2) };
    });
    expect(await cluster.settle(values.touch('a', { ttlMs: 9000 }))).toBe(true);
    expect(puts()).toHaveLength(2);
  });

  it('writes nothing and returns false for an absent key', async () => {
    cluster.everywhere(absent);
    expect(await cluster.settle(values.touch('a'))).toBe(false);
    expect(puts()).toEqual([]);
  });
});
