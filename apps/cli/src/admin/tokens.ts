/** The parts that the `kv token` commands share. */
import { renameSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { idOfToken } from '@kv/node/formats';
import { CommandError } from '../terminal/command-error.ts';
import { exportCommand } from '../terminal/export-command.ts';
import { askAny } from './ask.ts';
import { type Endpoint, findEndpoint, nameAnother } from './endpoint.ts';

export interface Grant {
  readonly verbs: readonly string[];
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly encoding?: string;
}

/** A user may type the whole token in place of its id: nobody else needs to see that. */
export function idIn([typed = '']: readonly string[]): string {
  return idOfToken(typed) ?? typed;
}

/** To nodes that ask for tokens. @param folder as it was typed @throws CommandError */
export function findTlsEndpoint(folder: string | undefined): Endpoint {
  const endpoint = findEndpoint(folder);
  if (endpoint.tls !== undefined) return endpoint;
  const nodes = endpoint.addresses.join(', ');
  throw new CommandError(`the nodes at ${nodes} ask nobody for a token, only nodes that speak TLS do: ${nameAnother}`);
}

export interface Destination {
  readonly ca?: string | undefined;
  /** A file for the token. Applications may read it at any moment, so that it changes as a whole. */
  readonly to?: string | undefined;
}

/** What tells an application of its token. @throws CommandError */
export async function issueToken({ ca: folder, to }: Destination, path: string, body: object): Promise<string> {
  const next = to && `${to}.new`;
  const write = (text: string): void => {
    try {
      if (next) writeFileSync(next, text, { mode: 0o600 });
    } catch (error) {
      throw new CommandError(`cannot write ${next}: ${(error as Error).message}`);
    }
  };
  // Before there is a token that nobody would get.
  write('');
  const endpoint = findTlsEndpoint(folder);
  const { token } = (await askAny(endpoint, 'POST', path, body)) as { readonly token: string };
  if (!to || !next) return exportCommand({ ...endpoint.variables, KV_TOKEN: token });
  write(`${token}\n`);
  renameSync(next, to);
  return exportCommand({ ...endpoint.variables, KV_TOKEN: '', KV_TOKEN_FILE: resolve(to) });
}
