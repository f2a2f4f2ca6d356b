/** `npm run bench -- skew`: how a larger cluster scales if some keys are popular. It runs in the simulator. */
import { type CommonArguments, commandLine, option, sizes } from '../command-line.ts';
import type { Findings, Run } from '../report/describe.ts';
import { alignColumns, markdownTable } from '../report/formatting.ts';
import type { Suite } from '../suite.ts';
import { callNames, loadNames, runSkew, type SkewRow } from './skew-run.ts';

export interface SkewReport extends Run {
  readonly suite: 'skew';
  /** By size, the smallest first. */
  readonly rows: readonly SkewRow[];
}

interface SkewArguments extends CommonArguments {
  readonly nodes: readonly number[];
}

const options = { nodes: option('--nodes LIST', 'the sizes of the cluster', sizes(200), '3,12,48', '3') };

export const skewSuite: Suite<SkewArguments, Findings<SkewReport>> = {
  name: 'skew',
  summary: 'the simulated throughput of larger clusters if some keys are popular',
  commandLine: commandLine(options),
  async measure({ nodes, quick }, context) {
    const rows: SkewRow[] = [];
    for (const size of [...new Set(nodes)].sort((a, b) => a - b))
      rows.push(...(await runSkew(size, quick ? 0.1 : 1, context)));
    return { rows };
  },
  print({ rows }, print) {
    for (const line of ['', describeConditions(rows), '', ...alignColumns(tabulate(rows), 0)]) print(line);
  },
};

export function makeSkewTable({ rows, versions, startedAt }: SkewReport): string {
  const [head = [], ...cells] = tabulate(rows);
  const run = `${versions.ours}, one seed, on ${startedAt.slice(0, 10)}.`;
  return [...markdownTable(head, cells), '', `${describeConditions(rows)} ${run}`].join('\n');
}

function describeConditions([smallest]: readonly SkewRow[]): string {
  return `Simulated: throughput ÷ that of ${smallest?.nodes} nodes under uniform load, with values of 10 kB and the default levels.`;
}

function tabulate(rows: readonly SkewRow[]): string[][] {
  const cells = callNames.flatMap((name) => {
    const ofCall = rows.filter(({ call }) => call === name);
    const base = ofCall[0]?.perSecond[0] ?? Number.NaN;
    return ofCall.map(({ nodes, perSecond }) => [
      name,
      String(nodes),
      ...perSecond.map((rate) => (rate / base).toFixed(1)),
    ]);
  });
  return [['call', 'nodes', ...loadNames], ...cells];
}
