/** `kv remove`: removes a member that is down for good. */
import { askToRemove } from '@kv/admin-client';
import { findEndpoint } from '../admin/endpoint.ts';
import { findNode } from '../admin/find-node.ts';
import type { Invocation } from '../command-line/command.ts';

interface Options {
  readonly ca?: string;
  readonly 'accept-data-loss': boolean;
}

export async function run({ options, args: [name = ''], kv }: Invocation<Options>): Promise<string> {
  const { address, credentials } = await findNode(findEndpoint(options.ca), kv);
  await askToRemove(address, { name, acceptDataLoss: options['accept-data-loss'] }, credentials);
  return `the others restore the copies that ${name} had: ${kv} status tells how far it is`;
}
