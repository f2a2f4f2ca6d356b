/** A feed reports a key without a value only if the key was removed. */
// @module-tag thorough
import { decodeFrame, type Message } from '@kv/wire';
import { afterEach, describe, expect, it } from 'vitest';
import type { TestMember } from '../../testing/test-member.ts';
import { TestMirror } from '../../testing/test-mirror.ts';
import { a, allWith, b, c, cluster, keys, mirrorAt, remove, start } from '../../testing/watched-cluster.ts';

const changesKeptMs = 3_600_000;
afterEach(() => cluster.close());

function dropAt(member: TestMember, isDropped: (type: Message['type']) => boolean) {
  member.intercept = (frame, from) => {
    if (!isDropped(decodeFrame(frame).message.type)) member.node?.receive(from, frame);
  };
}

/** Writes keys that reach only `c`, which serves its journal but answers no read. */
async function writeAlone(keys: readonly string[], keyspace = 'default') {
  for (const member of [a, b]) dropAt(member, (type) => /-write$/.test(type));
  dropAt(c, (type) => type.startsWith('replica-read'));
  const value = Uint8Array.of(49);
  let left = keys.length;
  const done = () => void (left -= 1);
  for (const key of keys) c.node!.put({ keyspace, key: Buffer.from(key), value, contentType: '', w: 1 }, done, done);
  await cluster.elapseUntil(() => left === 0);
}

describe('a write that only one owner has', () => {
  it.each(['default', 'siblings'])('is no deletion, and arrives when that owner answers, in %s', async (keyspace) => {
    await start({ keyspaces: [{ name: 'siblings', replicas: 3, conflict: 'siblings', changesKeptMs }] });
    const mirror = await new TestMirror(cluster, keyspace).catchUp(a);
    await writeAlone(['k'], keyspace);
    for (let poll = 0; poll < 6; poll += 1) await mirror.poll(a);
    expect(mirror.seen).toEqual(['synced']);
    for (const member of [a, b, c]) member.intercept = undefined;
    // The other node knows of the entry only if the cursor has stayed before it.
    await mirror.poll(b, 2000);
    expect(mirror.seen).toEqual(['synced', 'k=1']);
  });

  it('delays no other change while that owner is dead, and is no deletion after its removal', async () => {
    await start({ members: 3 });
    const mirror = await mirrorAt(a);
    await writeAlone(Array.from({ length: 2200 }, (_, index) => `alone${index}`));
    for (let poll = 0; poll < 30; poll += 1) await mirror.poll(a);
    await cluster.kill(c);
    for (const member of [a, b]) member.intercept = undefined;
    for (const text of ['1', '2', '3']) {
      await cluster.put(a, 'later', text);
      while (mirror.seen.at(-1) !== `later=${text}`) await mirror.poll(a);
    }
    await remove(c, { mirror, isReplaced: true });
    expect((await mirror.catchUp(a)).seen).toEqual(['synced', 'later=1', 'later=2', 'later=3']);
  });
});

describe('in a strong keyspace', () => {
  const keyspaces = [{ name: 'strong', replicas: 3, mode: 'strong', changesKeptMs }] as const;
  const condition = { type: 'version', version: { ms: 2 ** 45, counter: 0, actor: 'a'.repeat(32) } } as const;

  it('a refused condition is no deletion, on a key that never existed or was deleted earlier', async () => {
    await start({ keyspaces });
    for (const text of ['1', undefined]) await cluster.change(a, 'deleted', text);
    await cluster.elapse(500);
    const mirror = await new TestMirror(cluster, 'strong').catchUp(a);
    for (const key of ['never', 'deleted'])
      expect(await cluster.change(b, key, '2', { condition })).toMatchObject({ outcome: 'conflict' });
    expect((await mirror.catchUp(a)).seen).toEqual(['synced']);
    for (const text of ['3', undefined]) await cluster.change(a, 'deleted', text);
    expect((await mirror.catchUp(a)).seen.at(-1)).toBe('deleted=');
  });

  it('a purged deletion arrives without a version', async () => {
    await start({ keyspaces, options: { purgeAfterMs: 1000, purgeIntervalMs: 1000 } });
    await cluster.change(a, 'k', '1');
    const mirror = await new TestMirror(cluster, 'strong').catchUp(a);
    await cluster.change(a, 'k', undefined);
    await cluster.elapseUntil(() => cluster.members.every(({ node }) => node!.counters.deletionsPurged > 0));
    const { states } = await mirror.poll(b, 2000);
    expect([mirror.seen.at(-1), states[0]?.version]).toEqual(['k=', undefined]);
  });
});

it('a purged deletion arrives although only a former owner has logged it', async () => {
  await start({ defaultKeyspace: { replicas: 1 }, options: { purgeAfterMs: 1000, purgeIntervalMs: 1000 } });
  const key = keys.find((each) => cluster.placesOf(each).owners[0] === c)!;
  await cluster.put(a, key, '1');
  const mirror = await mirrorAt(a);
  await cluster.delete(a, key);
  await cluster.elapseUntil(() => c.node!.counters.deletionsPurged > 0);
  await cluster.changeMembers(a, { kind: 'leave', name: 'node-3' });
  await cluster.elapseUntil(() => b.node!.topology.member(c.id) === undefined);
  await mirror.poll(b, 2000);
  expect(mirror.seen).toEqual([`${key}=1`, 'synced', `${key}=`]);
});

it('a write in another data centre is no deletion after the node that logged it has left', async () => {
  const local = { readLevel: 'local-quorum', writeLevel: 'local-quorum' } as const;
  const dataCentres = ['paris', 'paris', 'berlin', 'berlin'];
  await start({ members: 4, dataCentres, defaultKeyspace: { replicas: { paris: 2, berlin: 1 }, ...local } });
  const mirror = await mirrorAt(a);
  for (const member of [a, b]) {
    member.intercept = (frame, from) => {
      if (!Buffer.from(frame).includes('value')) member.node?.receive(from, frame);
    };
  }
  for (const key of keys) await cluster.put(c, key, 'value');
  await cluster.changeMembers(a, { kind: 'leave', name: 'node-4' });
  await cluster.elapseUntil(() => b.node!.topology.state.members.length === 3);
  for (let poll = 0; poll < 4; poll += 1) await mirror.poll(b);
  expect(mirror.seen).toEqual(['synced']);
  for (const member of [a, b]) member.intercept = undefined;
  while (mirror.seen.length <= keys.length) await mirror.poll(b);
  expect(mirror.seen.slice(1).sort()).toEqual(allWith('value'));
});
