/** Runs one seed and checks the result. */
import { hasSiteOutages, type OutageSetup } from './centres/outage-draw.ts';
import { OutageRun } from './centres/outage-run.ts';
import type { Availability } from './checkers/availability.ts';
import type { Violation } from './history/history.ts';
import { type LatencyFigures, LatencyRun } from './latency/latency-run.ts';
import type { LinkSetup } from './links/draw.ts';
import { LinkRun } from './links/link-run.ts';
import { ErasureRun } from './erasure/erasure-run.ts';
import { MaintenanceRun } from './maintenance/maintenance-run.ts';
import { type LoadFigures, OverloadRun } from './overload/overload-run.ts';
import { type RecoveryFigures, RecoveryRun } from './recovery/recovery-run.ts';
import { RestoreRun } from './restore/restore-run.ts';
import { ScalingRun } from './scaling/scaling-run.ts';
import type { FaultEpisode } from './scenario/fault-plan.ts';
import type { ScenarioOptions } from './scenario/options.ts';
import type { OperationCounts } from './scenario/recorder.ts';
import { checkKeyspaces, type ScenarioName } from './scenario/scenarios.ts';
import { type SeedSettings, Simulation } from './scenario/simulation.ts';
import { ShopRun } from './shop/shop-run.ts';
import { TimestampRun } from './timestamps/timestamp-run.ts';
import type { Incident } from './unattended/draw.ts';
import { UnattendedRun } from './unattended/unattended-run.ts';
import type { FaultCount, FaultKind } from './world/kernel/fault-log.ts';
import { YearsRun } from './years/years-run.ts';

export interface SeedResult {
  readonly scenario: ScenarioName;
  readonly seed: number;
  /** The hash of the trace. Two runs of a seed have the same one. */
  readonly hash: string;
  readonly violations: readonly Violation[];
  readonly faults: Readonly<Record<FaultKind, FaultCount>>;
  /** See `FaultLog.kills`. */
  readonly kills: Readonly<Record<string, number>>;
  /** Set only for a seed in which every key must stay available. */
  readonly availability?: Availability | undefined;
  readonly counts: OperationCounts;
  /** The number of events that ran, and the virtual time at the end, in milliseconds. */
  readonly events: number;
  readonly virtualMs: number;
  readonly options: ScenarioOptions;
  readonly plan: readonly FaultEpisode[];
  /** The faults of the scenario `unattended`, whose `plan` is empty. */
  readonly incidents?: readonly Incident[];
  /** The sites and outages of a seed of `centres` or `links` whose `plan` is empty. */
  readonly sites?: OutageSetup | LinkSetup;
  /** Set only in the scenarios `overload`, `recovery` and `latency`. */
  readonly load?: LoadFigures | RecoveryFigures | LatencyFigures;
}

/** An error during the run is reported as a violation. The promise rejects only if a checker itself throws. */
export async function runSeed(settings: SeedSettings): Promise<SeedResult> {
  const simulation = runOf(settings);
  const violations: Violation[] = [];
  if (settings.stopsEarly === true) stopAtViolation(simulation);
  try {
    const copies = await simulation.run();
    violations.push(...simulation.violations, ...checkKeyspaces(simulation.histories, copies));
  } catch (error) {
    if (error instanceof EarlyStop) violations.push(...error.violations);
    else violations.push(...simulation.violations, uncaught(error), ...checkKeyspaces(simulation.histories, []));
  }
  const { world, recorder, options, plan } = simulation;
  return {
    scenario: settings.scenario,
    seed: settings.seed,
    hash: world.trace.hash,
    violations,
    faults: world.faults.counts(),
    kills: world.faults.kills(),
    ...(simulation instanceof Simulation && { availability: simulation.availability }),
    ...(simulation instanceof UnattendedRun && { incidents: simulation.incidents }),
    ...((simulation instanceof OutageRun || simulation instanceof LinkRun) && { sites: simulation.setup }),
    ...('figures' in simulation && { load: simulation.figures }),
    counts: recorder.counts,
    events: world.scheduler.events,
    virtualMs: world.now,
    options,
    plan,
  };
}

class EarlyStop extends Error {
  readonly violations: readonly Violation[];

  constructor(violations: readonly Violation[]) {
    super('the run has found a violation');
    this.violations = violations;
  }
}

/** Checks for violations every virtual second, without changing the trace. */
function stopAtViolation(simulation: ReturnType<typeof runOf>): void {
  const violations = simulation instanceof Simulation ? simulation.witnessed : simulation.violations;
  if (violations.length > 0) throw new EarlyStop(violations);
  simulation.world.scheduler.after(1000, () => stopAtViolation(simulation));
}

function runOf(
  settings: SeedSettings,
):
  | Simulation
  | UnattendedRun
  | ShopRun
  | OverloadRun
  | RecoveryRun
  | MaintenanceRun
  | RestoreRun
  | ErasureRun
  | LatencyRun
  | TimestampRun
  | OutageRun
  | LinkRun
  | ScalingRun
  | YearsRun {
  if (settings.scenario === 'centres' && hasSiteOutages(settings.seed)) return new OutageRun(settings);
  if (settings.scenario === 'links') return new LinkRun(settings);
  if (settings.scenario === 'latency') return new LatencyRun(settings);
  if (settings.scenario === 'timestamps') return new TimestampRun(settings);
  if (settings.scenario === 'maintenance') return new MaintenanceRun(settings);
  if (settings.scenario === 'restore') return new RestoreRun(settings);
  if (settings.scenario === 'erasure') return new ErasureRun(settings);
  if (settings.scenario === 'scaling') return new ScalingRun(settings);
  if (settings.scenario === 'years') return new YearsRun(settings);
  if (settings.scenario === 'recovery') return new RecoveryRun(settings);
  if (settings.scenario === 'overload') return new OverloadRun(settings);
  if (settings.scenario === 'collections') return new ShopRun(settings);
  if (settings.scenario === 'replacement') return new UnattendedRun(settings);
  return settings.scenario === 'unattended' ? new UnattendedRun(settings) : new Simulation(settings);
}

function uncaught(error: unknown): Violation {
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { check: 'uncaught-error', operations: [], message };
}
