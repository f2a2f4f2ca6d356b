import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, type KvClient } from '../api/client.ts';
import { type ConnectOptions, parseTarget, parseWebTarget } from './target.ts';

const token = 'kv_12345678_abcdefghijklmnop';

describe('a target with URLs', () => {
  it.each([
    ['wss://example.com/a/kv/?timeout=2s', { nodes: ['wss://example.com/a/kv'], timeoutMs: 2000 }],
    ['ws://[::1]:7400,ws://b/', { nodes: ['ws://[::1]:7400', 'ws://b'] }],
    [{ nodes: ['WSS://a'], token, tls: true }, { nodes: ['wss://a'] }],
    [{ nodes: ['wss://a'], tls: { ca: undefined } }, { nodes: ['wss://a'] }],
    [{ nodes: ['ws://localhost/kv', 'wss://a'], token }, { nodes: ['ws://localhost/kv', 'wss://a'] }],
  ])('parseTarget accepts %j', (target, read) => {
    expect(parseTarget(target)).toMatchObject({ ...read, tls: undefined });
  });

  it.each<[string | ConnectOptions, string]>([
    [`wss://a/${token}`, 'an address must not contain credentials'],
    ['wss://user:secret@a', 'an address must not contain credentials'],
    ['wss://a?token=secret', 'the target must look like'],
    [{ nodes: ['wss://a?token=secret'] }, 'without a query'],
    ['ws://a:70000', 'a URL must have the form'],
    [{ nodes: ['ws://a', 'b:7400'] }, 'nodes must not mix URLs and addresses'],
    [{ nodes: ['ws://a'], tls: true }, 'ws:// is not encrypted'],
    [{ nodes: ['ws://a'], token }, 'write wss://'],
    [{ nodes: ['ws://localhost.example.com'], token }, 'write wss://'],
    [{ nodes: ['wss://a'], tls: { ca: '-----BEGIN ' } }, 'a WebSocket takes no certificates'],
  ])('parseTarget refuses %j without quoting a secret', (target, message) => {
    expect(() => parseTarget(target)).toThrow(message);
    expect(() => parseTarget(target)).not.toThrow(/secret|abcdefgh/);
  });
});

describe('a target in a runtime that has only WebSockets', () => {
  it.each([
    ['kv://a,[::1]:1', ['ws://a:7400', 'ws://[::1]:1']],
    ['kvs://a', ['wss://a:7400']],
    [{ nodes: ['a:1'], tls: true, token }, ['wss://a:1']],
    ['wss://a/kv', ['wss://a/kv']],
  ])('parseWebTarget turns %j into URLs', (target, nodes) => {
    expect(parseWebTarget(target).nodes).toEqual(nodes);
  });

  it('refuses a CA that the runtime would ignore', () => {
    expect(() => parseWebTarget({ nodes: ['a'], tls: { ca: '-----BEGIN ' } })).toThrow('takes no certificates');
  });
});

describe('a client with the URL of a load balancer', () => {
  const url = 'wss://example.com/kv';
  let cluster: FakeCluster;
  let kv: KvClient;

  beforeEach(async () => {
    cluster = new FakeCluster();
    const [keyspace] = cluster.topology().keyspaces;
    cluster.further.push({ ...keyspace!, id: 2, name: 'carts', conflict: 'siblings' });
    cluster.route = () => cluster.nodes.find(({ isUp }) => isUp);
    kv = await cluster.settle(connectWith(cluster.ports, url));
    cluster.node(0).behaviour = (_, node) => (cluster.stop(node), 'silence');
  });

  it('retries the same write through the next node, and dials no member', async () => {
    await cluster.settle(kv.keyspace().set('key', 1));
    expect(cluster.node(1).got('put')[0]?.version).toEqual(cluster.node(0).got('put')[0]!.version);
    expect((await cluster.failure(kv.keyspace('missing').get('key'))).code).toBe('UNKNOWN_KEYSPACE');
    await cluster.settle(kv.keyspaces.list());
    expect(cluster.dials).toEqual([url, url]);
  });

  it('does not retry a sibling write, which the next node would treat as a second write', async () => {
    expect((await cluster.failure(kv.keyspace('carts').set('key', 1))).code).toBe('WRITE_UNKNOWN');
    expect(cluster.node(1).got('put-sibling')).toEqual([]);
    expect((await cluster.settle(kv.keyspace('carts').set('key', 1))).outcome).toBe('applied');
  });

  it('waits for a connection that the browser delays', async () => {
    cluster.node(0).isDumb = true;
    cluster.time.set(5000, () => cluster.greet(cluster.node(0)));
    expect((await cluster.settle(connectWith(cluster.ports, url))).cluster.members).toHaveLength(3);
  });
});
