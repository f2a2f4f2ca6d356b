import { expect, it } from 'vitest';
import { hashKey } from '../entries/key-hash.ts';
import { Memtable } from '../memtable/memtable.ts';
import { SlabPool } from '../memtable/slab-pool.ts';
import { Store } from './store.ts';

it('Store.forget does not renumber an older empty memtable, whose flush would otherwise claim unflushed sequences', () => {
  const slabs = new SlabPool(64, 0);
  const parts = { memtable: new Memtable(slabs, 5), runFiles: [], valueFiles: [] };
  const position = { flushedSequence: 4, oldestSegment: 1, nextFileNumber: 1 };
  const store = new Store({ slabs } as never, parts, position as never, 1, { firstSegment: 1, identity: 1 });
  const active = store.addMemtable(5);
  const none = new Uint8Array(0);
  active.beginGroup(0);
  for (const letter of 'ab') {
    const key = new TextEncoder().encode(letter);
    active.add(1, key, hashKey(key), none, 0, none);
  }
  active.entries.endGroup();
  store.forget(5);
  expect(store.current.memtables.map(({ lastSequence }) => lastSequence)).toEqual([5, 4]);
  store.forget(4);
  expect(store.current.memtables.map(({ firstSequence }) => firstSequence)).toEqual([5, 5]);
});
