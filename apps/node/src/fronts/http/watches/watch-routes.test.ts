import { connect } from '@kv/client-sdk';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { withStoppedClock } from '../../../testing/stopped-clock.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ keyspaces: [{ id: 2, name: 'carts', replicas: 3, conflict: 'siblings' }] });
});
afterAll(() => cluster.close());

const url = (node: number, path: string) => `http://127.0.0.1:${cluster.ports[node]}/v1/keyspaces/${path}`;

async function send(method: string, path: string, body?: string, type = 'application/json') {
  const response = await fetch(url(0, path), { method, body: body ?? null, headers: { 'content-type': type } });
  expect(response.ok, await response.text()).toBe(true);
}

/** Reads a stream by the rules of `EventSource`. */
async function open(node: number, path: string, lastId?: string) {
  const response = await fetch(url(node, path), { headers: lastId === undefined ? {} : { 'last-event-id': lastId } });
  expect([response.status, response.headers.get('content-type')]).toEqual([200, 'text/event-stream']);
  const reader = (response.body as ReadableStream).pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  const stream = {
    lastId,
    close: () => reader.cancel(),
    [Symbol.asyncDispose]: () => reader.cancel(),
    async next(): Promise<Record<string, unknown> | undefined> {
      for (let data = ''; ;) {
        const end = /\r\n|[\r\n]/.exec(text);
        if (end === null) {
          const { value } = await reader.read();
          if (value === undefined) return undefined;
          text += value;
          continue;
        }
        const line = text.slice(0, end.index);
        text = text.slice(end.index + end[0].length);
        if (line.startsWith('id: ')) stream.lastId = line.slice(4);
        if (line.startsWith('data: ')) data += `${line.slice(6)}\n`;
        if (line === '' && data !== '') return JSON.parse(data) as Record<string, unknown>;
      }
    },
  };
  return stream;
}

async function codeOf(path: string) {
  const response = await fetch(url(0, path));
  return [response.status, ((await response.json()) as { code: string }).code];
}

it('a watch at a local read level sends no state older than its Last-Event-ID', async () => {
  await send('PUT', 'local', '{"readLevel":"local-quorum"}');
  await send('PUT', 'local/keys/key', '1');
  const first = await open(0, 'local/watch/key');
  await first.next();
  await first.close();
  // The id of a later write, which only another data centre has.
  const laterId = first.lastId!.replaceAll(/-[0-9a-f]{32}/g, `-${'f'.repeat(32)}`);
  await using stream = await open(0, 'local/watch/key', laterId);
  await send('PUT', 'local/keys/key', '2');
  expect(await stream.next()).toMatchObject({ type: 'set', value: { json: 2 } });
});

it('after a rename replaces its keyspace, a watch sends the new value, although that has an older version', async () => {
  for (const name of ['restored', 'live']) {
    await send('PUT', name, '{}');
    await send('PUT', `${name}/keys/key`, `"${name}"`);
  }
  await using stream = await open(0, 'live/watch/key');
  await stream.next();
  await using kv = await connect(`kv://127.0.0.1:${cluster.ports[0]}`);
  await kv.keyspaces.rename('restored', 'live', { replace: true });
  expect(JSON.stringify(await stream.next())).toContain('restored');
});

describe('GET …/changes', () => {
  it('lists the keys of a prefix, streams their changes, and resumes at another node with Last-Event-ID', async () => {
    expect(await codeOf('default/changes')).toEqual([409, 'CHANGES_NOT_KEPT']);
    await send('PUT', 'users', '{"changesKeptMs":60000}');
    expect(await (await fetch(url(1, 'users'))).json()).toMatchObject({ changesKeptMs: 60_000 });
    await send('PUT', 'users/keys/u1', '1');
    const stream = await open(1, 'users/changes?prefix=u');
    expect([await stream.next(), await stream.next()]).toMatchObject([{ type: 'set', key: 'u1' }, { type: 'synced' }]);
    await send('PUT', 'users/keys/other', '1');
    await send('DELETE', 'users/keys/u1');
    expect(await stream.next()).toMatchObject({ type: 'delete', key: 'u1' });
    await stream.close();
    await send('PUT', 'users/keys/u2', '2');
    const resumed = await open(2, 'users/changes?prefix=u', stream.lastId);
    // The resumed stream may repeat the deletion, before or after the change of another key.
    const nextNew = async (): Promise<unknown> => {
      const event = await resumed.next();
      return event?.['type'] === 'delete' && event['key'] === 'u1' ? nextNew() : event;
    };
    expect(await nextNew()).toMatchObject({ type: 'set', key: 'u2' });
    expect(await codeOf(`users/changes?prefix=x&cursor=${resumed.lastId}`)).toEqual([400, 'INVALID_CURSOR']);
    await send('PATCH', 'users', '{"changesKeptMs":null}');
    expect(await nextNew()).toMatchObject({ type: 'error', code: 'CHANGES_NOT_KEPT' });
  });

  it('reports expiry as a deletion, also after a cursor', async () => {
    await send('PUT', 'sessions', '{"changesKeptMs":60000}');
    await using stream = await open(1, 'sessions/changes');
    expect(await stream.next()).toEqual({ type: 'synced' });
    // A value can expire before the stream has read it. Then retry with a longer ttl.
    for (let ms = 300, type; type !== 'set'; ms *= 2) {
      await send('PUT', `sessions/keys/s${ms}?ttl=${ms}ms`, '1');
      type = (await stream.next())?.['type'];
    }
    const { lastId } = stream;
    expect(await stream.next()).toMatchObject({ type: 'delete' });
    await using resumed = await open(2, 'sessions/changes', lastId);
    const types: unknown[] = [];
    while (!types.includes('delete')) types.push((await resumed.next())?.['type']);
    expect(types).not.toContain('reset');
  });

  it('takes a segment, starts now, and leaves values out', async () => {
    await send('PUT', 'pages', '{"changesKeptMs":60000}');
    await send('PUT', 'pages/keys/old', '1');
    const stream = await open(1, 'pages/changes?segment=0/1&start=now&values=false');
    expect(await stream.next()).toEqual({ type: 'synced' });
    await send('PUT', 'pages/keys/new', '123');
    let event = await stream.next();
    // The third owner may log the earlier write late.
    if (event?.['key'] === 'old') event = await stream.next();
    expect(event).toMatchObject({ type: 'set', key: 'new', length: 3 });
    expect(event).not.toHaveProperty('value');
    await stream.close();
    // A cursor is valid for a segment inside its own, and not for a wider one.
    await (await open(0, 'pages/changes?segment=0/2', stream.lastId)).close();
    await using fresh = await open(0, 'pages/changes?segment=0/2&start=now');
    await fresh.next();
    expect(await codeOf(`pages/changes?cursor=${fresh.lastId}`)).toEqual([400, 'INVALID_CURSOR']);
    for (const query of ['changes?segment=8/8', 'keys?segment=1', 'changes?start=then']) {
      expect(await codeOf(`pages/${query}`)).toEqual([400, 'INVALID_PARAMETER']);
    }
  });
});

describe('GET …/watch/{key}', () => {
  it('sends the current state and each newer one, also for values with line breaks', async () => {
    await using stream = await open(1, 'default/watch/a%2Fb');
    expect(await stream.next()).toEqual({ type: 'delete', key: 'a/b' });
    await send('PUT', 'default/keys/a%2Fb', '{\r"n":\n\n1\r\n}');
    expect(await stream.next()).toMatchObject({ type: 'set', key: 'a/b', value: { json: { n: 1 } } });
    await send('DELETE', 'default/keys/a%2Fb');
    expect(await stream.next()).toEqual({ type: 'delete', key: 'a/b', version: expect.any(String) as string });
  });

  it('resumes at another node without repeating the known state', async () => {
    await send('PUT', 'carts/keys/cart', '1');
    await send('PUT', 'carts/keys/cart', '2');
    await using first = await open(0, 'carts/watch/cart');
    expect(await first.next()).toMatchObject({ siblings: [{ value: { json: 1 } }, { value: { json: 2 } }] });
    await using second = await open(1, 'carts/watch/cart', first.lastId);
    await using third = await open(1, 'carts/watch/cart');
    await third.next();
    await send('PUT', 'carts/keys/cart', '3');
    expect((await second.next())?.['siblings']).toHaveLength(3);
  });

  it('refuses a bad request with a problem, and answers HEAD', async () => {
    expect(await withStoppedClock(() => codeOf('none/watch/a'))).toEqual([404, 'UNKNOWN_KEYSPACE']);
    expect(await codeOf('default/watch/')).toEqual([400, 'KEY_EMPTY']);
    expect(await codeOf(`default/watch/${'k'.repeat(4097)}`)).toEqual([400, 'KEY_TOO_LONG']);
    expect(await codeOf('default/watch/a?r=1')).toEqual([400, 'UNKNOWN_PARAMETER']);
    expect((await fetch(url(0, 'default/watch/a'), { method: 'HEAD' })).status).toBe(200);
  });

  it('frees its memory when the client disconnects, and ends with an error when the node stops', async () => {
    const { admission } = cluster.node(2).member;
    const gone = await open(2, 'default/watch/a');
    expect(admission.watchBytes).toBeGreaterThan(0);
    await gone.close();
    await expect.poll(() => admission.watchBytes).toBe(0);
    const stream = await open(2, 'default/watch/a');
    await stream.next();
    await cluster.stopNode(2);
    expect([await stream.next(), await stream.next()]).toMatchObject([{ type: 'error', code: 'NOT_READY' }, undefined]);
    await cluster.startNode(2);
  });
});
