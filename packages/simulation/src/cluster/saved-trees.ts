/** Compares the hash trees (Merkle trees) that a node saved when it closed with trees rebuilt from its disk. */
import { RangeTree, type SavedTree, type Topology } from '@kv/cluster-node';
import type { StorageEngine } from '@kv/lsm-storage/core';
import {
  acceptedBytesIn,
  acceptorRange,
  dataRange,
  decodeAcceptorKey,
  decodeDataKey,
  versionBytesOfMeta,
} from '@kv/wire';

const plain = { rangeOf: dataRange, decodeKey: decodeDataKey, versionIn: versionBytesOfMeta };
const strong = { rangeOf: acceptorRange, decodeKey: decodeAcceptorKey, versionIn: acceptedBytesIn };

/** Returns the ranges, as `partition/keyspace id`, whose saved tree is not the tree of their records. */
export function findWrongTrees(trees: readonly SavedTree[], engine: StorageEngine, topology: Topology): string[] {
  const isWrong = ({ range: { partition, keyspaceId }, tree: saved }: SavedTree): boolean => {
    const keyspace = topology.keyspaceById(keyspaceId);
    if (keyspace === undefined) return false;
    const { rangeOf, decodeKey, versionIn } = keyspace.mode === 'strong' ? strong : plain;
    const stored = engine.scanMeta({ ...rangeOf(partition, keyspaceId), tombstones: true });
    const counted = new RangeTree(saved.levels);
    counted.count(Array.from(stored, ({ key, meta }) => ({ key: decodeKey(key).key, version: versionIn(meta) })));
    return counted.tree.entries !== saved.entries || saved.differing(0, [0], counted.tree.hashesOf(0, [0])).length > 0;
  };
  return trees.filter(isWrong).map(({ range }) => `${range.partition}/${range.keyspaceId}`);
}
