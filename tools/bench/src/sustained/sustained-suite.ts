/** `npm run bench -- sustained`: shows what minutes of overwrites do to latency, space and memory, beside MongoDB. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { diskEngines, type EngineName } from '../cluster/engines.ts';
import { findInstalled } from '../cluster/installed.ts';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { choice, commandLine, integer, memoryBudget, option, path } from '../command-line.ts';
import { compressDocuments } from '../measurement/compressed-documents.ts';
import { withFolder } from '../measurement/directory.ts';
import { writePlot } from '../report/line-chart.ts';
import type { Context, Suite } from '../suite.ts';
import { plotWindows } from './plot-windows.ts';
import { describeSustained, judgeSustained, type SustainedReport } from './sustained-report.ts';
import { runSustained, type Sustained, type SustainedRequest } from './sustained-run.ts';

interface SustainedArguments extends Omit<SustainedRequest, 'documents'> {
  readonly json: boolean;
  readonly quick: boolean;
  readonly namedEngines: readonly EngineName[] | undefined;
  readonly plot: string;
}

/** The compressed documents are so many times as large as the memory budget. */
const dataBudgets = 5;

const options = {
  namedEngines: choice('--engine', diskEngines),
  seconds: option('--seconds N', 'how long each system is measured, in windows of 10 s', integer(86_400), 600, 10),
  memoryBudgetMib: option(
    '--memory-budget MIB',
    `of each node; the compressed documents are ${dataBudgets} times as large`,
    memoryBudget,
    usualMemoryBudgetMib,
    16,
  ),
  plot: option('--plot FILE', 'where the drawing goes', path, join(tmpdir(), 'kv-sustained.svg')),
};

export const sustainedSuite: Suite<SustainedArguments, SustainedReport> = {
  name: 'sustained',
  summary: 'latency, space and memory during minutes of overwrites, beside MongoDB',
  commandLine: commandLine(options, (values) => {
    const windowSeconds = values.quick ? 1 : 10;
    return { ...values, windowSeconds, windows: Math.ceil(values.seconds / windowSeconds) };
  }),
  versions: ({ namedEngines }) => findInstalled(namedEngines ?? diskEngines, []).versions,
  measure,
  print: (report, print) => describeSustained(report).forEach((line) => print(line)),
  isWhole: ({ systems, missing }) =>
    systems.every(({ failed }) => failed === 0) && !missing.some(({ wanted }) => wanted),
};

async function measure(args: SustainedArguments, { progress, signal }: Context): Promise<SustainedReport> {
  const { namedEngines, memoryBudgetMib, plot } = args;
  const { engines, missing } = findInstalled(namedEngines ?? diskEngines, namedEngines ?? []);
  const compressedBytes = compressDocuments().meanBytes;
  const documents = Math.ceil((dataBudgets * memoryBudgetMib * 2 ** 20) / compressedBytes);
  const systems: Sustained[] = [];
  const data = { documents, compressedBytes, systems };
  writePlot(plot, '');
  await withFolder(args.data, async (folder) => {
    for (const engine of engines) {
      const say = (text: string): void => progress.say(`${engine}: ${text}`);
      systems.push(await runSustained(engine, { ...args, documents, data: folder }, say, signal));
      writePlot(plot, plotWindows(data));
    }
  });
  const targets = judgeSustained(systems);
  return { ...data, memoryBudgetMib, missing, targets, plot };
}
