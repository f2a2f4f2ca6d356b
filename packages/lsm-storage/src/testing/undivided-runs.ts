import { vi } from 'vitest';
import { DiskBudget } from '../core/maintenance/disk-budget.ts';

/** While `work` runs, all engines write each run as one file, as releases before 0.6.0 did. */
export async function withUndividedRuns<Result>(work: () => Promise<Result>): Promise<Result> {
  using _ = vi.spyOn(DiskBudget.prototype, 'fragmentBytes', 'get').mockReturnValue(Infinity);
  return await work();
}
