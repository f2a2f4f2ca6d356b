/** `kv data-centre`: gives running members a data centre, or another name for it. */
import { namePlace } from '../admin/name-place.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { usageError } from '../terminal/command-error.ts';
import { printable } from '../terminal/printable.ts';
import { warn } from '../terminal/say.ts';

interface Options {
  readonly rename?: string;
  readonly ca?: string;
}

interface Named {
  readonly nodes: readonly string[];
  readonly warnings: readonly string[];
}

export async function run({ options, args: [name = '', ...nodes], kv }: Invocation<Options>): Promise<Report> {
  const { rename: from, ca } = options;
  if (from !== undefined && nodes.length > 0)
    throw usageError('--rename renames all nodes of a data centre: leave out the names of nodes');
  const body = nodes.length > 0 ? { nodes } : { from };
  const { answer: named, folder } = await namePlace<Named>({ kind: 'data centre', name, body }, ca, kv);
  for (const warning of named.warnings) warn(printable(warning));
  folder?.nameDataCentre(name, named.nodes);
  const message = `the data centre ${name} has the nodes ${named.nodes.join(', ')}`;
  return { text: printable(message), json: { message, dataCentre: name, ...named } };
}
