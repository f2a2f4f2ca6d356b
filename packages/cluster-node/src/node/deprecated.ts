/** The names of releases 0.1.0 and 0.2.0 that have changed since. Programs written for those releases still use them. */
import { TimeSlices } from '../base/time-slices.ts';
import { IncomingRanges } from '../replica/ranges/incoming-ranges.ts';
import { RangeOwnership } from '../replica/ranges/range-ownership.ts';
import { mayBecomePurgeable } from '../replica/ranges/range-records.ts';
import type { Permission } from '../services/access/access-control.ts';
import { BackupBarrier } from '../services/backup/backup-barrier.ts';
import {
  RangeReceiver,
  type RangeReceiverDependencies,
  type RangeReceiverJob,
} from '../services/rebalance/range-receiver.ts';

/** @deprecated Use {@link Permission}. */
export type Asked = Permission;

/** @deprecated Use {@link mayBecomePurgeable}. */
export const mayBeSpentLater: typeof mayBecomePurgeable = mayBecomePurgeable;

/** @deprecated Use {@link BackupBarrier}. */
export const StorageCopies: typeof BackupBarrier = BackupBarrier;
/** @deprecated Use {@link BackupBarrier}. */
export type StorageCopies = BackupBarrier;

/** @deprecated Use {@link IncomingRanges}. */
export const Takings: typeof IncomingRanges = IncomingRanges;
/** @deprecated Use {@link IncomingRanges}. */
export type Takings = IncomingRanges;

/** @deprecated Use {@link RangeOwnership}. */
export const Standing: typeof RangeOwnership = RangeOwnership;
/** @deprecated Use {@link RangeOwnership}. */
export type Standing = RangeOwnership;

/** @deprecated Use {@link RangeReceiverDependencies}. */
export interface TakeoverDependencies
  extends Omit<RangeReceiverDependencies, 'incomingRanges' | 'slices' | 'throttle'> {
  readonly slices?: TimeSlices;
  readonly takings: IncomingRanges;
  readonly courtesy: RangeReceiverDependencies['throttle'];
}

/** @deprecated Use {@link RangeReceiver}. */
export class Takeover extends RangeReceiver {
  constructor(dependencies: TakeoverDependencies, job: RangeReceiverJob) {
    const { takings, courtesy, slices = new TimeSlices(dependencies) } = dependencies;
    super({ ...dependencies, incomingRanges: takings, slices, throttle: courtesy }, job);
  }
}

export function withOldNames(dependencies: RangeReceiverDependencies): TakeoverDependencies {
  return { ...dependencies, takings: dependencies.incomingRanges, courtesy: dependencies.throttle };
}
