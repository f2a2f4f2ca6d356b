/** The parts that the `kv token` commands share. */
import { resolve } from 'node:path';
import { idOfToken } from '@kv/node/formats';
import { checkWritable, type FileKind, writeWhole } from '../certificates/write-whole.ts';
import type { Report } from '../command-line/command.ts';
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

/** A user may type the whole token in place of its id. Only the id is sent and printed. */
export function idIn([typed = '']: readonly string[]): string {
  return idOfToken(typed) ?? typed;
}

/** @throws CommandError if the nodes do not speak TLS, and so use no tokens */
export function findTlsEndpoint(folder: string | undefined): Endpoint {
  const endpoint = findEndpoint(folder);
  if (endpoint.tls !== undefined) return endpoint;
  const nodes = endpoint.addresses.join(', ');
  throw new CommandError(`the nodes at ${nodes} do not use TLS, and tokens need TLS: ${nameAnother}`, 'NOT_SUPPORTED');
}

export interface Destination {
  readonly ca?: string | undefined;
  /** A file for the token. It is replaced atomically, because applications may read it at any moment. */
  readonly to?: string | undefined;
}

const tokenKind: FileKind = {
  name: 'a token',
  isSecret: true,
  matches: (text) => idOfToken(text.trim()) !== undefined,
  // A token has 55 characters, and its file may end with a line break.
  matchesSize: (bytes) => bytes >= 55 && bytes <= 57,
};

/** Asks for a new token, and returns the `export` command that gives it to an application. @throws CommandError */
export async function issueToken({ ca: folder, to }: Destination, path: string, body: object): Promise<Report> {
  const file = to ? { path: to, kind: tokenKind } : undefined;
  if (file !== undefined) checkWritable(file);
  const endpoint = findTlsEndpoint(folder);
  const { token } = (await askAny(endpoint, 'POST', path, body)) as { readonly token: string };
  const id = idOfToken(token);
  const report = (identity: Record<string, string>): Report => {
    const variables = { ...endpoint.variables, ...identity };
    return { text: exportCommand(variables), json: { id, variables } };
  };
  if (!to || file === undefined) return report({ KV_TOKEN: token });
  try {
    writeWhole([{ ...file, text: `${token}\n` }]);
  } catch (cause) {
    const { message, code } = cause as CommandError;
    const lost = `token ${id} was made, but not saved: replace it with kv token rotate ${id} --to FILE`;
    throw new CommandError(`${message}\n${lost}`, code, { cause });
  }
  return report({ KV_TOKEN: '', KV_TOKEN_FILE: resolve(to) });
}
