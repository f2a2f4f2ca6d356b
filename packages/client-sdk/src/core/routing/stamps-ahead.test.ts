import type { Version } from '@kv/quorum';
import type { Message } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { found, refuse, writeReply } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';

const dayMs = 86_400_000;

let cluster: FakeCluster;
let kv: KvClient;

beforeEach(async () => {
  cluster = new FakeCluster();
  const [first] = cluster.topology().keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'strong', mode: 'strong', sloppy: false });
  kv = await cluster.connect();
});

function stampIn(message: Message): Version | undefined {
  if (message.type === 'put') return message.version;
  return message.type === 'change' || message.type === 'atomic-change' ? message.operation : undefined;
}

/** Applies every write, unless its stamp is too far ahead. No key has a value. */
const judgeStamps: Behaviour = (message, node) => {
  const version = stampIn(message);
  const receipt = cluster.receipt(2, 2);
  if (message.type === 'watch') {
    const states = message.add.map((key) => ({ key, values: [], receipt }));
    const reply = { type: 'watch-reply', watcher: 1, sent: 1, states, refused: [], stalled: false } as const;
    return states.length === 0 ? 'silence' : reply;
  }
  if (version === undefined) return { type: 'get-reply', found: 'absent', receipt };
  if (version.ms > cluster.stampOf().ms + 500) return refuse('STAMP_TOO_FAR_AHEAD')(message, node);
  if (message.type === 'put') return writeReply(cluster, 'applied')(message, node);
  return {
    type: message.type === 'change' ? 'change-reply' : 'atomic-change-reply',
    outcome: 'applied',
    version,
    receipt,
  };
};

/** Makes the client read once while the nodes' stamps are ahead. Afterwards the nodes no longer know these stamps. */
async function hearOnce(aheadMs: number, answer: (version: Version) => Behaviour): Promise<void> {
  const { stampOf } = cluster;
  const ahead = { ms: stampOf().ms + aheadMs, counter: 0 };
  cluster.stampOf = () => ahead;
  cluster.everywhere(answer({ ...ahead, actor: 'f'.repeat(32) }));
  await cluster.settle(kv.keyspace().get('a'));
  cluster.stampOf = stampOf;
  cluster.everywhere(judgeStamps);
}

const causes: Record<string, () => Promise<void>> = {
  'a wrong clock': () => hearOnce(9 * dayMs, () => judgeStamps),
  'a version that only a lost node had': () =>
    hearOnce(9 * dayMs, (version) => found(cluster, 'text/plain', new Uint8Array(0), version)),
  'a wrong clock, while stamps are too far ahead for replies to carry the right one': async () => {
    await hearOnce(100 * dayMs, () => judgeStamps);
    const stamp = { ms: cluster.stampOf().ms + 60 * dayMs, counter: 0 };
    cluster.stampOf = () => stamp;
    cluster.aheadMs = 0xffff_ffff;
  },
};

const writes: Record<string, () => Promise<unknown>> = {
  'a put': () => kv.keyspace().set('b', 1),
  'a strong change': () => kv.keyspace('strong').set('b', 1),
  'an atomic change': () => kv.keyspace('strong').atomic().set('b', 1).set('c', 1).commit(),
  'a lock': () => kv.keyspace('strong').tryLock('b', { ttlMs: 60_000 }),
};

describe.each(Object.entries(causes))('a client whose stamps are ahead because of %s', (_, cause) => {
  it.each(Object.entries(writes))('completes %s within the timeout of one call', async (_, write) => {
    await cause();
    expect(await cluster.settle(write())).toBeDefined();
  });
});
