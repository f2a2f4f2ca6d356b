/** The order of a run: table after table, and for each table the times at which nodes are started. */
import { rotated } from '../../run/rotated.ts';
import { type EngineName, securedEngines } from '../engines.ts';
import { hasTarget } from '../report/cluster-targets.ts';
import type { Workload } from '../workloads/workload.ts';

export interface PlanRequest {
  readonly engines: readonly EngineName[];
  readonly workloads: readonly Workload[];
  readonly valueBytes: readonly number[];
  readonly rounds: number;
  /** For all sizes of values but the first, a quick run measures only the workloads that have a target. */
  readonly quick?: boolean;
}

/** One table of the report. */
export interface Table {
  readonly valueBytes: number;
  readonly cold: boolean;
}

/** One start of nodes. */
export interface Step {
  readonly round: number;
  /** How many rounds are measured on these nodes. */
  readonly rounds: number;
  /** The nodes of these systems run at the same time. */
  readonly engines: readonly EngineName[];
  /** Ours has TLS. */
  readonly tls: boolean;
  readonly workloads: readonly string[];
}

export interface PlannedTable extends Table {
  readonly steps: readonly Step[];
}

/** Leaves out tables and steps that have nothing to measure. */
export function planTables(request: PlanRequest): PlannedTable[] {
  const tables = [false, true].flatMap((cold) => request.valueBytes.map((valueBytes) => ({ valueBytes, cold })));
  return tables
    .map((table) => ({ ...table, steps: planSteps(request, table).filter(({ workloads }) => workloads.length > 0) }))
    .filter(({ steps }) => steps.length > 0);
}

function planSteps(request: PlanRequest, { valueBytes, cold }: Table): Step[] {
  const { engines, quick = false } = request;
  const isAsked = ({ name }: Workload): boolean =>
    !quick || cold || valueBytes === request.valueBytes[0] || hasTarget(name, valueBytes);
  const suited = request.workloads.filter(
    (one) => (one.valueBytes ?? valueBytes) === valueBytes && (one.cold === true) === cold && isAsked(one),
  );
  // Cold and wide data take minutes to load, so all their rounds use the same nodes.
  const loadsLong = (one: Workload): boolean => cold || one.wide === true;
  const others = suited.filter((one) => !loadsLong(one));
  return [
    ...planStarts(engines, others, request.rounds, 1),
    ...planStarts(engines, suited.filter(loadsLong), 1, request.rounds),
  ];
}

/** Starts the nodes of each system `starts` times, each time for `rounds` rounds. */
function planStarts(
  engines: readonly EngineName[],
  suited: readonly Workload[],
  starts: number,
  rounds: number,
): Step[] {
  return Array.from({ length: starts }, (_, index) => {
    const order = rotated(engines, index);
    const stepFor = (together: readonly EngineName[], tls: boolean): Step => {
      const fitting = suited.filter((one) => (one.tls === true) === tls && together.some(isIn(one.engines)));
      return { round: index + 1, rounds, engines: together, tls, workloads: fitting.map(({ name }) => name) };
    };
    return [...order.map((engine) => stepFor([engine], false)), stepFor(order.filter(isIn(securedEngines)), true)];
  }).flat();
}

function isIn(engines: readonly EngineName[]): (engine: EngineName) => boolean {
  return (engine) => engines.includes(engine);
}
