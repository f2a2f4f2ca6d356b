/** `kv leave`: makes a member hand its data over to the others and stop. */
import { askToLeave } from '@kv/admin-client';
import { findEndpoint } from '../admin/endpoint.ts';
import { findNode } from '../admin/find-node.ts';
import type { Invocation } from '../command-line/command.ts';

interface Options {
  readonly ca?: string;
}

export async function run({ options, args: [name = ''], kv }: Invocation<Options>): Promise<string> {
  const { address, credentials } = await findNode(findEndpoint(options.ca), kv);
  await askToLeave(address, name, credentials);
  return `${name} gives its data to the others, and then it stops: ${kv} status tells how far it is`;
}
