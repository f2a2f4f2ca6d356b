/** `kv certificate`: makes a client certificate with all rights. */
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import type { Invocation } from '../command-line/command.ts';

interface Options {
  readonly ca: string;
}

export async function run({ options, args }: Invocation<Options>): Promise<string> {
  return ClusterFolder.open(options.ca).certifyClient(args[0] ?? '');
}
