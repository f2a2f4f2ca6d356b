/**
 * Gives one record of a removed member to the present owners of its key. It travels as an ordinary write, so an owner
 * refuses it if its range is sealed up to the record's stamp. That is why no deleted key returns.
 */
import { compareKeys } from '@kv/anti-entropy';
import { majority } from '@kv/quorum';
import { compareMetas, isSiblingSetMeta } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { isDeletion, isDropped, isExpired, type StoredRecord } from '../../base/record.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { belowWatermark } from '../../replica/ranges/watermarks.ts';

export interface MergeParts extends Uses<'deadlineClock'> {
  readonly peers: Pick<PeerRequests, 'call'>;
  readonly topology: () => PlacedTopology;
}

export interface OldRecord {
  readonly keyspaceId: number;
  readonly key: Uint8Array;
  readonly meta: Uint8Array;
  /** Reads the value, which most records do not need. */
  readonly read: () => Promise<StoredRecord>;
}

/**
 * - `known`: the cluster lacked nothing.
 * - `merged`: it has the record now.
 * - `unmerged`: it lacks the record, and no longer accepts it.
 * - `retry`: too few owners answered.
 */
export type MergeOutcome = 'known' | 'merged' | 'unmerged' | 'retry';

/** `older` includes a sibling set that merely differs. */
type Holding = 'known' | 'older' | 'nothing' | 'retry';

/** An owner would give these refusals again. */
const finalRefusals: ReadonlySet<string> = new Set([belowWatermark.code, 'SIBLINGS_TOO_LARGE', 'MALFORMED']);

/** Rejects if the value cannot be read. */
export async function mergeRecord(parts: MergeParts, old: OldRecord): Promise<MergeOutcome> {
  const { deadlineClock, peers } = parts;
  const { keyspaceId, key, meta } = old;
  const topology = parts.topology();
  const partition = topology.partitionOf(key);
  const owners = ownersIn(topology, { partition, keyspaceId });
  const needed = majority(owners.length);
  const request = { keyspaceId, epoch: topology.epoch };

  const query = { type: 'replica-read', partition, key, want: 'version', background: true } as const;
  const holdingOf = async (to: string): Promise<Holding> => {
    const held = await peers.call({ ...request, to, message: query });
    if (held.type === 'error') return 'retry';
    if (held.found === 'absent') return 'nothing';
    const isKnown = isSiblingSetMeta(meta) ? compareKeys(held.meta, meta) === 0 : compareMetas(held.meta, meta) >= 0;
    return isKnown ? 'known' : 'older';
  };
  const holdings = await Promise.all(owners.map(holdingOf));
  if (holdings.filter((holding) => holding === 'known').length >= needed) return 'known';
  if (holdings.filter((holding) => holding !== 'retry').length < needed) return 'retry';

  const record = await old.read();
  const isLive = !isDeletion(meta) && !isExpired(record, deadlineClock());
  const write = { type: 'replica-write', partition, key, meta, value: record.value, background: true } as const;
  const offerTo = async (to: string, index: number): Promise<MergeOutcome> => {
    const holding = holdings[index];
    if (holding === 'known' || holding === 'retry') return holding;
    // The removed member's clock was ahead, so it dropped the bytes too early.
    if (isLive && isDropped(record)) return 'unmerged';
    const answer = await peers.call({ ...request, to, message: write });
    if (answer.type !== 'error') return 'merged';
    if (!finalRefusals.has(answer.code)) return 'retry';
    return isLive || holding === 'older' ? 'unmerged' : 'known';
  };
  const outcomes = await Promise.all(owners.map(offerTo));
  if (outcomes.filter((outcome) => outcome !== 'retry').length < needed) return 'retry';
  // If only some owners are sealed, repair brings them the record from the others.
  return outcomes.includes('merged') ? 'merged' : outcomes.includes('known') ? 'known' : 'unmerged';
}
