/** One run for a worker process. */
import type { PlannedKind } from '../scenario/fault-plan.ts';
import type { ScenarioName } from '../scenario/scenarios.ts';

export interface SeedTask {
  readonly scenario: ScenarioName;
  readonly seed: number;
  readonly without: readonly PlannedKind[];
  /** Name of a bug to plant. */
  readonly bug?: string;
  /** See `SeedSettings`. */
  readonly stopsEarly?: boolean;
}
