/** `kv token revoke`: makes a token invalid. */
import { askAny } from '../../admin/ask.ts';
import { findTlsEndpoint, idIn } from '../../admin/tokens.ts';
import type { Invocation, Report } from '../../command-line/command.ts';

interface Options {
  readonly ca?: string;
}

export async function run({ options, args }: Invocation<Options>): Promise<Report> {
  const id = idIn(args);
  const answer = await askAny(findTlsEndpoint(options.ca), 'DELETE', `/v1/access/${encodeURIComponent(id)}`);
  const { behind } = answer as { readonly behind: readonly string[] };
  const later = `; ${behind.join(', ')} may accept the token until the other nodes can reach them`;
  const text = `token ${id} is revoked${behind.length === 0 ? '' : later}`;
  return { text, json: { id, behind } };
}
