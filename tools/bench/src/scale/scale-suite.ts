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

const options = {
  nodes: option('--nodes LIST', `the sizes of the cluster, multiples of ${smallestCluster}`, sizes(30), '3,6,12', '3'),
  // Compressed, their three replicas take more than the memory budget.
  valuesPerNode: option('--values N', 'the documents for each node', integer(10_000_000), 8000, 100),
  rounds: option('--rounds N', 'the turns of each side; the figures are medians', integer(100), 5, 1),
};

export const scaleSuite: Suite<ScaleArguments, Findings<ScaleReport>> = {
  name: 'scale',
  summary: 'the throughput of larger clusters, beside separate clusters of three',
  commandLine: commandLine(options, (values) => {
    const odd = values.nodes.find((nodes) => nodes % smallestCluster !== 0);
    if (odd !== undefined) throw new UsageError(`--nodes takes multiples of ${smallestCluster}, got ${odd}`);
    return { ...values, turnSeconds: values.quick ? 1 : 7, warmUpSecondsPerNode: values.quick ? 0 : 3 };
  }),
  async measure({ valuesPerNode, rounds, turnSeconds, warmUpSecondsPerNode, ...args }, { say, signal }) {
    const request = { valuesPerNode, rounds, turnSeconds, warmUpSecondsPerNode };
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
