/** What `npm run bench` can measure: each suite has its options, its measuring and its text. */
import { Progress } from './progress.ts';

export interface SuiteArguments {
  /** The report goes to standard output as JSON, and its text to standard error. */
  readonly json: boolean;
}

export interface Suite<Arguments extends SuiteArguments, Report> {
  readonly usage: string;
  /** `undefined` when help was asked for. @throws UsageError */
  parse(argv: readonly string[]): Arguments | undefined;
  /** Ends everything that it started and removes its data before it resolves or rejects. */
  measure(args: Arguments, progress: Progress, signal: AbortSignal): Promise<Report>;
  /** Prints the parts of the report that `measure` has not printed through its `progress`. */
  print(report: Report, print: (line: string) => void): void;
  /** Whether everything that was asked for was measured. */
  isWhole(report: Report): boolean;
}

/** @returns the exit code: 1 when something that should have been measured could not be */
export async function runSuite<Arguments extends SuiteArguments, Report>(
  suite: Suite<Arguments, Report>,
  argv: readonly string[],
): Promise<number> {
  const args = suite.parse(argv);
  if (args === undefined) {
    console.log(suite.usage);
    return 0;
  }
  const interrupted = new AbortController();
  const stop = (): void => interrupted.abort();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, stop);
  const print = (line: string): void => (args.json ? console.error(line) : console.log(line));
  const progress = new Progress(process.stderr.isTTY ? (text) => process.stderr.write(text) : undefined, print);
  try {
    const report = await suite.measure(args, progress, interrupted.signal);
    progress.stop();
    suite.print(report, print);
    if (args.json) console.log(JSON.stringify(report, undefined, 1));
    return suite.isWhole(report) ? 0 : 1;
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    return 130;
  } finally {
    progress.stop();
  }
}
