/** `kv metrics`: prints the metrics of one node. */
import { requestText } from '@kv/admin-client';
import { authOf, findEndpoint, narrowedTo } from '../admin/endpoint.ts';
import { findNode } from '../admin/find-node.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError } from '../terminal/command-error.ts';
import { printable } from '../terminal/printable.ts';

export async function run({ options, args, kv }: Invocation<{ readonly ca?: string }>): Promise<Report> {
  const endpoint = narrowedTo(findEndpoint(options.ca), args);
  const { address } = await findNode(endpoint, kv);
  const { status, body } = await requestText(address, { method: 'GET', path: '/metrics', ...authOf(endpoint) });
  if (status !== 200) throw new CommandError(`${address} answered with HTTP status ${status}`);
  const samples = [...body.matchAll(/^([^#\n].*) (\S+)$/gm)].map(
    ([, series = '', value]) => [series, Number(value)] as const,
  );
  return { text: printable(body.trimEnd(), { keepsLines: true }), json: Object.fromEntries(samples) };
}
