/**
 * Decides what a read proves about the signals that caused it: which of them it answers, and whether a key without a value was removed.
 * A key also has no value while its first write is on the way, and a watcher must not take that for a deletion.
 *
 * In an eventual keyspace, a read answers a journal entry if it finds that version or a later one. Otherwise it must hear from the owner
 * that logged the entry. An owner that has logged a record and now lacks it has purged it, so the key was removed. If that node no longer
 * owns the key, the record may be at any owner, so all of them must lack it.
 *
 * In a strong keyspace, a consensus round settles an entry that the read does not find. Only the entry of a removal proves a removal.
 */
import type { Uses } from '../../base/basics.ts';
import type { StateOf } from '../../base/member-state.ts';
import { keeperOf } from '../../cluster/topology/journal-keepers.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { type FoundState, ownersHeardIn } from './found-state.ts';
import { isAbove, noSignals, type Signal } from './signals.ts';
import { watchedOwners } from './watch-level.ts';

export interface EvidenceParts extends Uses<'self'> {
  readonly stateOf: StateOf;
  readonly topology: () => PlacedTopology;
}

export interface Verdict {
  /** The signals that need another read. */
  readonly open: readonly Signal[];
  /** True if a state without a value means that the key was deleted, or that its value has expired. */
  readonly provesRemoval: boolean;
}

const allFound: Verdict = { open: noSignals, provesRemoval: true };

/** @param isConfirmed true if a consensus round preceded the read */
export function strongVerdict(signals: readonly Signal[], state: FoundState, isConfirmed: boolean): Verdict {
  return {
    open: isConfirmed ? noSignals : signals.filter((signal) => isAbove(signal, state)),
    provesRemoval: signals.some(({ isExact, isExpiry }) => !isExact || isExpiry === true),
  };
}

export function eventualVerdict(
  parts: EvidenceParts,
  keyspaceId: number,
  signals: readonly Signal[],
  state: FoundState,
): Verdict {
  const highest = state.laterWrite === undefined ? state : { version: state.laterWrite };
  const isMissed = (signal: Signal): boolean => signal.after !== undefined && isAbove(signal, highest);
  if (!signals.some(isMissed)) return allFound;
  const owners = ownersOf(parts, keyspaceId, state.key);
  const heard = ownersHeardIn(state);
  const missed = signals
    .filter((signal) => isMissed(signal) && !isLeftToOthers(parts, signal))
    .map((signal) => ({ ...signal, lackedBy: [...new Set([...(signal.lackedBy ?? []), ...heard])] }));
  const purged = missed.filter((signal) => awaitedOwners(signal, owners).length === 0);
  return {
    open: missed.filter((signal) => purged.every((other) => isAbove(signal, other))),
    provesRemoval: purged.length > 0 || signals.some((signal) => !isMissed(signal) || signal.isExpiry === true),
  };
}

/**
 * Returns the owner that the next read must ask for these open signals. It is null if a read cannot help, because all owners that
 * they wait for are down, and undefined if any read will do.
 */
export function ownerToAsk(
  parts: EvidenceParts,
  keyspaceId: number,
  key: Uint8Array,
  signals: readonly Signal[],
): string | null | undefined {
  const owners = ownersOf(parts, keyspaceId, key);
  const awaited = signals.map((signal) => (isLeftToOthers(parts, signal) ? [] : awaitedOwners(signal, owners)));
  const alive = awaited.flat().find((owner) => parts.stateOf(owner) === 'alive');
  return alive ?? (awaited.some(({ length }) => length === 0) ? undefined : null);
}

/**
 * True if an entry proves nothing, and need not be waited for: its node is lost, or its value is still in another data centre. If the
 * record reaches an owner, that owner logs it.
 */
function isLeftToOthers({ topology }: EvidenceParts, { from, hasRemoteValue }: Signal): boolean {
  const isLost = topology().member(from) === undefined && keeperOf(topology().state, from) === undefined;
  return isLost || hasRemoteValue === true;
}

function awaitedOwners({ from, lackedBy = [] }: Signal, owners: readonly string[]): readonly string[] {
  return (owners.includes(from) ? [from] : owners).filter((owner) => !lackedBy.includes(owner));
}

function ownersOf({ self, topology }: EvidenceParts, keyspaceId: number, key: Uint8Array): readonly string[] {
  const placed = topology();
  const keyspace = placed.keyspaceById(keyspaceId);
  if (keyspace === undefined) return [];
  const { replicas } = watchedOwners({ topology: placed, keyspace, partition: placed.partitionOf(key) }, self);
  return replicas.filter((owner) => !isVacant(owner));
}
