/** `npm run bench -- sustained`: shows what minutes of overwrites do to latency, space and memory, beside MongoDB. */
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { diskEngines, type EngineName } from '../cluster/engines.ts';
import { findInstalled } from '../cluster/installed.ts';
import { coldBudgets } from '../cluster/run/campaign.ts';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { defaultDataFolder, parseOptions, readInteger, readMemoryBudget, readNames } from '../command-line.ts';
import { inNewFolder } from '../elastic/in-new-folder.ts';
import { compressDocuments } from '../measurement/compressed-documents.ts';
import type { Progress } from '../progress.ts';
import { writePlot } from '../report/line-chart.ts';
import type { Suite } from '../suite.ts';
import { plotWindows } from './plot-windows.ts';
import { describeSustained, judgeSustained, type SustainedReport } from './sustained-report.ts';
import { runSustained, type Sustained, type SustainedRequest } from './sustained-run.ts';

interface SustainedArguments extends Omit<SustainedRequest, 'documents'> {
  readonly json: boolean;
  readonly quick: boolean;
  readonly namedEngines: readonly EngineName[] | undefined;
  readonly plot: string;
}

const defaultPlot = join(tmpdir(), 'kv-sustained.svg');

const usage = `npm run bench -- sustained [options]

  --json               print the report as JSON
  --quick              a small budget and ten windows of a second, to see that everything works
  --engine NAMES       ${diskEngines.join(', ')} (default both)
  --seconds N          how long each system is measured, in windows of 10 s (default 600)
  --memory-budget MIB  of each node; the compressed documents are ${coldBudgets} times as large (default ${usualMemoryBudgetMib})
  --plot FILE          where the drawing goes (default ${defaultPlot})
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const sustainedSuite: Suite<SustainedArguments, SustainedReport> = {
  usage,
  parse,
  measure,
  print: (report, print) => describeSustained(report).forEach((line) => print(line)),
  isWhole: ({ systems, missing }) =>
    systems.every(({ failed }) => failed === 0) && !missing.some(({ wanted }) => wanted),
};

function parse(argv: readonly string[]): SustainedArguments | undefined {
  const options = parseOptions(argv, ['engine', 'seconds', 'memory-budget', 'plot', 'data'], ['json', 'quick', 'help']);
  if (options.help === true) return undefined;
  const quick = options.quick === true;
  const windowSeconds = quick ? 1 : 10;
  return {
    json: options.json === true,
    quick,
    namedEngines: readNames('--engine', options.engine, diskEngines),
    windowSeconds,
    windows: Math.ceil(readInteger('--seconds', options.seconds ?? (quick ? '10' : '600'), 86_400) / windowSeconds),
    memoryBudgetMib: readMemoryBudget(options['memory-budget']) ?? (quick ? 16 : usualMemoryBudgetMib),
    plot: resolve(options.plot ?? defaultPlot),
    data: options.data ?? defaultDataFolder(),
  };
}

async function measure(args: SustainedArguments, progress: Progress, signal: AbortSignal): Promise<SustainedReport> {
  const { namedEngines, memoryBudgetMib, plot } = args;
  const { engines, versions, missing } = findInstalled(namedEngines ?? diskEngines, namedEngines ?? []);
  const compressedBytes = compressDocuments().meanBytes;
  const documents = Math.ceil((coldBudgets * memoryBudgetMib * 2 ** 20) / compressedBytes);
  const systems: Sustained[] = [];
  const data = { documents, compressedBytes, systems };
  // Before the run, so that a wrong path does not cost its figures.
  writePlot(plot, '');
  const { run } = await inNewFolder(args, async (folder) => {
    for (const engine of engines) {
      const say = (text: string): void => progress.say(`${engine}: ${text}`);
      systems.push(await runSustained(engine, { ...args, documents, data: folder }, say, signal));
      writePlot(plot, plotWindows(data));
    }
  });
  const targets = judgeSustained(systems);
  return { suite: 'sustained', ...run, versions, ...data, memoryBudgetMib, missing, targets, plot };
}
