/** `npm run bench -- scale`: how much more a larger cluster serves. */
import { commandLine, integer, option, sizes, UsageError } from '../command-line.ts';
import { withFolder } from '../measurement/directory.ts';
import type { Findings } from '../report/describe.ts';
import type { Suite } from '../suite.ts';
import { describeScale, type ScaleReport, type ScaleRow } from './scale-report.ts';
import { runScale, type ScaleRequest, smallestCluster } from './scale-run.ts';

interface ScaleArguments extends ScaleRequest {
  readonly json: boolean;
  readonly quick: boolean;
  readonly data: string;
  readonly nodes: readonly number[];
}

const usual = { turns: 5, turnSeconds: 2.5, warmUpCallsPerNode: 20_000 };
const small = { turns: 1, turnSeconds: 1, warmUpCallsPerNode: 0 };

const options = {
  nodes: option('--nodes LIST', `the sizes of the cluster, multiples of ${smallestCluster}`, sizes(30), '3,6,12', '3'),
  // Compressed, their three replicas take more than the memory budget.
  valuesPerNode: option('--values N', 'the documents for each node', integer(10_000_000), 8000, 100),
  rounds: option('--rounds N', 'the figures are the medians of so many rounds', integer(100), 5, 1),
};

export const scaleSuite: Suite<ScaleArguments, Findings<ScaleReport>> = {
  name: 'scale',
  summary: 'the throughput of larger clusters, beside separate clusters of three',
  commandLine: commandLine(options, (values) => {
    const odd = values.nodes.find((nodes) => nodes % smallestCluster !== 0);
    if (odd !== undefined) throw new UsageError(`--nodes takes multiples of ${smallestCluster}, got ${odd}`);
    return { ...values, ...(values.quick ? small : usual) };
  }),
  async measure({ valuesPerNode, rounds, turns, turnSeconds, warmUpCallsPerNode, ...args }, { say, signal }) {
    const request = { valuesPerNode, rounds, turns, turnSeconds, warmUpCallsPerNode };
    const rows: ScaleRow[] = [];
    for (const nodes of args.nodes) {
      rows.push({
        nodes,
        rounds: await withFolder(args.data, (folder) => runScale(nodes, request, { folder, say, signal })),
      });
    }
    return { ...request, rows };
  },
  print: (report, print) => describeScale(report).forEach((line) => print(line)),
};
