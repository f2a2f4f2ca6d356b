/** The command line of `npm run bench -- storage`. */
import { type CommandLine, choice, commandLine, maxValueBytes, option, sizes, UsageError } from '../command-line.ts';
import { type EngineName, engineNames } from './engines/bench-engine.ts';
import { valueSizes } from './sizes.ts';
import { workloads } from './workloads/all-workloads.ts';
import type { Workload } from './workloads/workload.ts';

export interface StorageArguments {
  readonly json: boolean;
  readonly quick: boolean;
  readonly engines: readonly EngineName[];
  readonly workloads: readonly Workload[];
  readonly valueBytes: readonly number[];
  /** The folder below which all data goes. */
  readonly data: string;
}

const names = workloads.map(({ name }) => name);

const options = {
  engines: choice('--engine', engineNames),
  workloads: choice('--workload', names),
  valueBytes: option('--value-bytes SIZES', 'bytes of a value', sizes(maxValueBytes), valueSizes.join()),
};

export const storageCommandLine: CommandLine<StorageArguments> = commandLine(options, (values) => ({
  ...values,
  engines: values.engines ?? engineNames,
  workloads: chooseWorkloads(values.workloads ?? names, values.workloads !== undefined, values.valueBytes),
}));

/** In the order in which they run. One that has its own size and is asked for by name must be able to have it. */
function chooseWorkloads(chosen: readonly string[], named: boolean, valueBytes: readonly number[]): Workload[] {
  const found = workloads.filter(({ name }) => chosen.includes(name));
  const unsuited = found.find((one) => one.valueBytes !== undefined && !valueBytes.includes(one.valueBytes));
  if (named && unsuited !== undefined) {
    throw new UsageError(`${unsuited.name} is measured with --value-bytes ${unsuited.valueBytes}, which was left out`);
  }
  return found;
}
