/** `kv recover`: continues without the named members after the cluster has lost most of its voters. */
import { askToRecover } from '@kv/admin-client';
import { findEndpoint } from '../admin/endpoint.ts';
import { findNode } from '../admin/find-node.ts';
import { warnOfValidCertificate } from '../certificates/removed-servers.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { printable } from '../terminal/printable.ts';
import { warn } from '../terminal/say.ts';

interface Options {
  readonly ca?: string;
  readonly 'accept-data-loss': boolean;
}

export async function run({ options, args: lost, kv }: Invocation<Options>): Promise<Report> {
  const { address, credentials } = await findNode(findEndpoint(options.ca), kv);
  const recovery = { lost, acceptDataLoss: options['accept-data-loss'] };
  await askToRecover(address, { ...recovery, warn: (warning) => warn(printable(warning)) }, credentials);
  if (credentials !== undefined) warnOfValidCertificate('each lost node', kv);
  const message = `the cluster goes on without ${lost.join(', ')}: ${kv} plan --wait shows the progress`;
  return { text: message, json: { message, ...recovery } };
}
