import type { KeyState } from '@kv/wire';
import { beforeEach, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { Keyspace } from '../index.ts';

const key = Uint8Array.of(0x6b);

let cluster: FakeCluster;
/** The states for the next replies, one state per reply. */
let script: KeyState[];
let stalled: boolean;
let seen: unknown[];

function stateAt(ms: number): KeyState {
  const version = { ms, counter: 0, actor: '0'.repeat(32) };
  return {
    key,
    version,
    values: [{ version, contentType: 'application/json', value: new TextEncoder().encode(`${ms}`) }],
  };
}

beforeEach(() => {
  cluster = new FakeCluster();
  [script, stalled, seen] = [[], false, []];
  cluster.everywhere((message) => {
    const reply = { watcher: 1, sent: 1, stalled };
    const states = script.splice(0, 1);
    if (message.type === 'changes') return { type: 'changes-reply', ...reply, states, cursor: Uint8Array.of(1) };
    const receipt = cluster.receipt(2, 2);
    return { type: 'watch-reply', ...reply, states: states.map((state) => ({ ...state, receipt })), refused: [] };
  });
});

async function watch(kind: 'watch' | 'changes', readLevel: 'quorum' | 'local-one'): Promise<void> {
  cluster.keyspace = { readLevel };
  const values: Keyspace = (await cluster.connect()).keyspace();
  for (const node of cluster.nodes) node.worksForMs = 400;
  const options = { onStalled: (isStalled: boolean) => seen.push(isStalled) };
  void (async () => {
    for await (const each of kind === 'watch' ? values.watch('k', options) : values.changes(options))
      seen.push('value' in each ? each.value : undefined);
  })();
  await cluster.time.pass(5000);
}

it.each(['watch', 'changes'] as const)(
  '%s drops states that are older than the last one at a local read level',
  async (kind) => {
    script = [2, 1, 3].map(stateAt);
    await watch(kind, 'local-one');
    expect(seen).toEqual([2, 3]);
  },
);

it('a watch accepts a state without a version (a purged tombstone) only after a long time without contact', {
  tags: 'thorough',
}, async () => {
  script = [stateAt(2), { key, values: [] }];
  await watch('watch', 'local-one');
  expect(seen).toEqual([2]);
  for (const node of cluster.nodes) cluster.stop(node);
  await cluster.time.pass(31 * 60_000);
  script = [{ key, values: [] }];
  for (const node of cluster.nodes) node.isUp = true;
  await cluster.time.pass(10_000);
  expect(seen).toEqual([2, true, false, undefined]);
});

it.each(['watch', 'changes'] as const)('%s calls onStalled when it stalls and when it resumes', async (kind) => {
  await watch(kind, 'quorum');
  for (stalled of [true, false]) await cluster.time.pass(5000);
  expect(seen).toEqual([true, false]);
  for (const node of cluster.nodes) cluster.stop(node);
  await cluster.time.pass(5000);
  expect(seen).toEqual([true, false, true]);
});
