/** `kv certificate`: lets a client in. */
import { ClusterFolder, defaultFolder } from '../certificates/cluster-folder.ts';
import { readCommandLine } from '../terminal/command-line.ts';

export async function run(args: readonly string[], kv: string): Promise<string> {
  const { values, positionals } = readCommandLine(args, {
    usage: `${kv} certificate NAME`,
    options: { ca: { type: 'string', default: defaultFolder } },
    arguments: [1, 1],
  });
  return ClusterFolder.open(values.ca).certifyClient(positionals[0] ?? '');
}
