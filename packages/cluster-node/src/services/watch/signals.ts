/** Compares and merges the signals that a watcher gets for one key. */
import { compareVersions, type Version } from '@kv/quorum';
import type { StateMark } from '@kv/wire/internal';

/** A `KeySignal` with its sender. */
export interface Signal {
  readonly from: string;
  readonly version?: Version | undefined;
  readonly isExact: boolean;
  /** True if a value has expired, which changes no version. */
  readonly isExpiry?: boolean | undefined;
  /** For an entry of a journal: the position from which it would be read again. */
  readonly after?: number | undefined;
  /** The owners that have answered a read since the signal, and lacked its version. */
  readonly lackedBy?: readonly string[] | undefined;
  /** True if a read in another data centre has found a value since the signal, or may still find one. */
  readonly hasRemoteValue?: boolean | undefined;
}

/** A signal that only asks for a read. */
export const readAgain: Signal = { from: '', isExact: false };
export const noSignals: readonly Signal[] = [];

export function isAbove({ version }: Signal, other: { readonly version?: Version | undefined } | undefined): boolean {
  return version !== undefined && (other?.version === undefined || compareVersions(version, other.version) > 0);
}

/** True if the watcher already has the state that the signal announces, so no read is needed. */
export function isCovered(signal: Signal, last: StateMark | undefined): boolean {
  return signal.isExact && !isAbove(signal, last) && (signal.isExpiry !== true || last?.values.length === 0);
}

/** Adds a signal, or merges it with the earlier one of its sender. */
export function withSignal(signals: readonly Signal[], signal: Signal): readonly Signal[] {
  const earlier = signals.find(({ from }) => from === signal.from);
  if (earlier === undefined) return [...signals, signal];
  const merged = {
    from: signal.from,
    version: isAbove(signal, earlier) ? signal.version : earlier.version,
    isExact: earlier.isExact && signal.isExact,
    isExpiry: earlier.isExpiry === true || signal.isExpiry,
    after: earlier.after === undefined ? undefined : Math.min(earlier.after, signal.after ?? earlier.after),
    hasRemoteValue: signal.hasRemoteValue,
  };
  return signals.map((each) => (each === earlier ? merged : each));
}

export function newestSender(signals: readonly Signal[]): string | undefined {
  let newest: Signal | undefined;
  for (const signal of signals) if (isAbove(signal, newest)) newest = signal;
  return newest?.from;
}

/** Returns the earliest position of these signals. Positions follow the time, so it compares with those of other journals. */
export function earliestPosition(signals: readonly Signal[]): number {
  let earliest = Number.MAX_SAFE_INTEGER;
  for (const { after = 0 } of signals) earliest = Math.min(earliest, after);
  return earliest;
}
