/** The state of a key as a read for watchers has found it, with the fields that stay on this node. */
import type { Receipt, Version } from '@kv/quorum';
import type { KeyState, PackedState, WatchedValue } from '@kv/wire';
import type { FoundValue } from '../../base/requests.ts';

export interface FoundState extends KeyState {
  readonly values: readonly (WatchedValue & Pick<FoundValue, 'packing'>)[];
  /** See `GetResult.laterWrite`. */
  readonly laterWrite?: Version | undefined;
  /** A get has a receipt. */
  readonly receipt?: Receipt;
  /** A read in a batch names the owners that have answered. */
  readonly owners?: readonly string[];
}

export type GotState = FoundState & { readonly receipt: Receipt };

/** Returns the owners whose records the state reflects. */
export function ownersHeardIn({ owners = [], receipt }: FoundState): readonly string[] {
  if (receipt === undefined) return owners;
  return receipt.replicas.flatMap(({ replica, answer }) => (answer === 'held' || answer === 'absent' ? replica : []));
}

/** The size of a value without compression. */
export function plainLengthOf({ packing, value }: FoundState['values'][number]): number {
  return packing?.rawLength ?? value.length;
}

/** Returns the field of a reply that names its compressed values, if it has any. Only a value without siblings is compressed. */
export function packedIn(states: readonly FoundState[]): { readonly packed?: readonly PackedState[] } {
  const packed: PackedState[] = [];
  states.forEach(({ values: [only] }, at) => {
    if (only?.packing !== undefined) packed.push({ at, codec: only.packing.codec, rawLength: only.packing.rawLength });
  });
  return packed.length === 0 ? {} : { packed };
}
