/** What a suite of `npm run bench` declares, and the steps that all suites share. */
import type { CommandLine, CommonArguments } from './command-line.ts';
import { packageVersion } from './measurement/package-version.ts';
import { describePlatform } from './measurement/platform.ts';
import { Progress } from './progress.ts';
import { describeSetting, type Run, type Setting } from './report/describe.ts';

export interface Context {
  readonly setting: Setting;
  readonly progress: Progress;
  /** Shows what has begun. */
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
}

export interface Suite<Arguments extends CommonArguments, Found extends object> {
  readonly name: string;
  /** What it measures, in one line. */
  readonly summary: string;
  readonly commandLine: CommandLine<Arguments>;
  /** The measured programs. Default: only our store. */
  versions?(args: Arguments): Run['versions'];
  /** Ends everything that it started and removes its data before it resolves or rejects. */
  measure(args: Arguments, context: Context): Promise<Found>;
  /** Prints the parts of the report that `measure` has not printed through its `progress`. */
  print(report: Found & Run, print: (line: string) => void): void;
  /** Whether everything that was asked for was measured. Default: yes, because a failure makes `measure` reject. */
  isWhole?(report: Found & Run): boolean;
}

export type AnySuite = Suite<CommonArguments, object>;

export function usageOf({ name, summary, commandLine }: AnySuite): string {
  return `npm run bench -- ${name} [options]\n\nMeasures ${summary}.\n\n${commandLine.usage}\n`;
}

/** @returns the exit code: 1 when something that should have been measured could not be */
export async function runSuite(suite: AnySuite, argv: readonly string[]): Promise<number> {
  const args = suite.commandLine.parse(argv);
  if (args === undefined) {
    console.log(usageOf(suite));
    return 0;
  }
  const interrupted = new AbortController();
  const stop = (): void => interrupted.abort();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, stop);
  const print = (line: string): void => (args.json ? console.error(line) : console.log(line));
  const progress = new Progress(process.stderr.isTTY ? (text) => process.stderr.write(text) : undefined, print);
  try {
    const started = performance.now();
    const setting: Setting = {
      quick: args.quick,
      startedAt: new Date().toISOString(),
      platform: describePlatform(args.data),
      versions: suite.versions?.(args) ?? { ours: packageVersion('@kv/client-sdk') },
    };
    progress.print(describeSetting(setting));
    const say = (text: string): void => progress.say(text);
    const found = await suite.measure(args, { setting, progress, say, signal: interrupted.signal });
    progress.stop();
    const seconds = (performance.now() - started) / 1000;
    const report = { suite: suite.name, ...setting, ...found, seconds };
    suite.print(report, print);
    print(`measured in ${Math.round(seconds)} s`);
    if (args.json) console.log(JSON.stringify(report, undefined, 1));
    return suite.isWhole?.(report) === false ? 1 : 0;
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    return 130;
  } finally {
    progress.stop();
  }
}
