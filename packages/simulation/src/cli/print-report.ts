/** Prints a report as text. */
import type { Violation } from '../history/history.ts';
import type { FailedSeed, Report } from '../report.ts';
import { type FaultKind, faultKinds } from '../world/kernel/fault-log.ts';
import { describeFault } from './describe-fault.ts';
import { printLatency } from './print-latency.ts';
import { printLoad } from './print-load.ts';

/** The number of violations printed for one seed. The rest are only counted. */
const violationsShown = 5;

type Print = (line: string) => void;

export function printReport(report: Report, print: Print): void {
  for (const failure of report.failures) printFailure(report.scenario, failure, print);
  for (const seed of report.mismatches) print(`seed ${seed}: two runs in two processes were not the same`);
  const { seeds, virtualHours, operations, succeeded, duringFaults, violations, hashMismatches } = report;
  const duringFaultsShare = share(duringFaults.succeeded, duringFaults.begun);
  print(
    `${seeds} seeds of ${report.scenario} from ${report.firstSeed}, ${virtualHours} virtual hours, ${operations} operations`,
  );
  print(`  succeeded        ${share(succeeded, operations)}, of those begun during faults ${duringFaultsShare}`);
  print(`  violations       ${violations}`);
  print(`  hash mismatches  ${hashMismatches}`);
  if (report.load !== undefined && report.failures.length === 0) printFigures(report.load, print);
  printFaults(report, print);
  printKills(report, print);
  if (report.availability.seeds > 0) printAvailability(report.availability, print);
  if (report.plantedBugs.planted > 0) printPlantedBugs(report.plantedBugs, print);
}

function printPlantedBugs({ planted, found, medianSeeds, each }: Report['plantedBugs'], print: Print): void {
  print(`  planted bugs     ${found} of ${planted} found, median ${medianSeeds ?? '–'} seeds`);
  for (const { name, seeds, seed, check } of each) {
    print(`    ${name.padEnd(24)} ${seeds === null ? 'NOT FOUND' : `${seeds} seeds (seed ${seed}, ${check})`}`);
  }
}

function printFailure(
  scenario: string,
  { seed, replay, reduced, violations, options, plan, incidents = [], sites, load }: FailedSeed,
  print: Print,
): void {
  print(`seed ${seed} of ${scenario} broke ${violations.length} promise${violations.length === 1 ? '' : 's'}:`);
  for (const violation of violations.slice(0, violationsShown)) print(`  ${describeViolation(violation)}`);
  if (violations.length > violationsShown) print(`  and ${violations.length - violationsShown} more`);
  if (load !== undefined) printFigures(load, print);
  else print(`  options ${JSON.stringify(sites ?? options)}`);
  for (const episode of [...plan, ...incidents]) print(`  fault   ${describeFault(episode)}`);
  print(`  replay with: ${replay}`);
  if (reduced !== undefined) print(`  fails also with fewer faults: ${reduced}`);
  print('');
}

function printFigures(figures: NonNullable<Report['load']>, print: Print): void {
  if ('groups' in figures) printLatency(figures, print);
  else printLoad(figures, print);
}

function describeViolation({ check, key, message }: Violation): string {
  return `${check}${key === undefined ? '' : ` of ${key}`}: ${message}`;
}

function printFaults({ faults, seeds }: Report, print: Print): void {
  print('  faults           fired, and seeds in which it hit operations under way');
  for (const kind of faultKinds) print(faultLine(kind, faults[kind], seeds));
}

function printKills({ kills }: Report, print: Print): void {
  const all = Object.entries(kills);
  if (all.length > 0) print('  nodes killed by ambushes');
  for (const [doing, count] of all) print(`    ${doing.padEnd(27)} ${String(count).padStart(5)}`);
}

function printAvailability({ seeds, roles, ...all }: Report['availability'], print: Print): void {
  print(`  availability     kills, and the longest wait for a key, in ${seeds} seeds without other faults`);
  for (const [role, { kills, longestWaitMs }] of Object.entries({ ...roles, all })) {
    print(`    ${role.padEnd(27)} ${String(kills).padStart(5)} ${String(longestWaitMs).padStart(6)} ms`);
  }
}

function faultLine(kind: FaultKind, count: Report['faults'][FaultKind], seeds: number): string {
  return `    ${kind.padEnd(14)} ${String(count.fired).padStart(9)}  ${share(count.seeds, seeds)}`;
}

function share(part: number, whole: number): string {
  return whole === 0 ? '–' : `${((100 * part) / whole).toFixed(1)} %`;
}
