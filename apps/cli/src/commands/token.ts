/** `kv token`: makes, lists, revokes and replaces the tokens by which clients say who they are. */
import { renameSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { idOfToken } from '@kv/node/formats';
import { askAny, type Endpoint, findEndpoint, nameAnother } from '../admin/endpoint.ts';
import { CommandError } from '../terminal/command-error.ts';
import { exportCommand, readCommandLine } from '../terminal/command-line.ts';

const usages = {
  create:
    "create NAME --allow 'get,put,delete,scan KEYSPACE/PREFIX' [--allow …] [--admin] [--metrics] [--ttl 90d] [--to FILE]",
  list: 'list',
  revoke: 'revoke ID',
  rotate: 'rotate ID [--overlap 1h] [--to FILE]',
};

const ca = { type: 'string' } as const;

const commands: Readonly<Record<string, (args: readonly string[], kv: string) => Promise<string>>> = {
  async create(args, kv) {
    const { values, positionals } = readCommandLine(args, {
      usage: `${kv} token ${usages.create}`,
      options: {
        ...{ ca, to: { type: 'string' }, ttl: { type: 'string' } },
        allow: { type: 'string', multiple: true, default: [] },
        admin: { type: 'boolean', default: false },
        metrics: { type: 'boolean', default: false },
      },
      arguments: [1, 1],
    });
    const { admin, metrics, ttl } = values;
    const allow = values.allow.map(readGrant);
    if (allow.length === 0 && !admin && !metrics) {
      throw new CommandError(`say what it may do: write ${kv} token ${usages.create}`);
    }
    return created(values, '/v1/access', { name: positionals[0], allow, admin, metrics, ttl });
  },

  async list(args, kv) {
    const { values } = readCommandLine(args, { usage: `${kv} token list`, options: { ca }, arguments: [0, 0] });
    const answer = await askAny(wayTo(values.ca), 'GET', '/v1/access');
    const { tokens } = answer as { readonly tokens: readonly Token[] };
    const rows = tokens.map(({ id, name, created, expires = 'never', ...rights }) => {
      return [id, name, created.slice(0, 10), expires.slice(0, 16).replace('T', ' '), describeRights(rights)];
    });
    const all = [['id', 'name', 'created', 'expires', 'may'], ...rows];
    const widths = all[0]?.map((_, column) => Math.max(...all.map((row) => row[column]?.length ?? 0))) ?? [];
    return all
      .map((row) =>
        row
          .map((cell, column) => cell.padEnd(widths[column] ?? 0))
          .join('  ')
          .trimEnd(),
      )
      .join('\n');
  },

  async revoke(args, kv) {
    const usage = `${kv} token ${usages.revoke}`;
    const { values, positionals } = readCommandLine(args, { usage, options: { ca }, arguments: [1, 1] });
    const id = idIn(positionals);
    const answer = await askAny(wayTo(values.ca), 'DELETE', `/v1/access/${encodeURIComponent(id)}`);
    const { behind } = answer as { readonly behind: readonly string[] };
    const later = `; ${behind.join(', ')} may take it until the others can reach them`;
    return `token ${id} is revoked${behind.length === 0 ? '' : later}`;
  },

  async rotate(args, kv) {
    const { values, positionals } = readCommandLine(args, {
      usage: `${kv} token ${usages.rotate}`,
      options: { ca, to: { type: 'string' }, overlap: { type: 'string' } },
      arguments: [1, 1],
    });
    const path = `/v1/access/${encodeURIComponent(idIn(positionals))}/rotate`;
    return created(values, path, { overlap: values.overlap });
  },
};

export async function run([name = '--help', ...args]: readonly string[], kv: string): Promise<string> {
  const all = Object.values(usages).map((usage) => `  ${kv} token ${usage}`);
  const help = ['usage:', ...all, '', `${kv} --help says which cluster is asked.`];
  if ([name, ...args].some((word) => word === '--help' || word === '-h')) return help.join('\n');
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined) throw new CommandError(`there is no command token ${name}\n${help.join('\n')}`);
  return command(args, kv);
}

interface Grant {
  readonly verbs: readonly string[];
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly encoding?: string;
}

type Rights = { readonly admin: boolean; readonly metrics: boolean; readonly allow: readonly Grant[] };
type Token = Rights & Readonly<Record<'id' | 'name' | 'created', string>> & { readonly expires?: string };

/** A user may type the whole token in place of its id: nobody else needs to see that. */
function idIn([typed = '']: readonly string[]): string {
  return idOfToken(typed) ?? typed;
}

/** To nodes that ask for tokens. @param folder as it was typed @throws CommandError */
function wayTo(folder: string | undefined): Endpoint {
  const endpoint = findEndpoint(folder);
  if (endpoint.tls !== undefined) return endpoint;
  const nodes = endpoint.addresses.join(', ');
  throw new CommandError(`the nodes at ${nodes} ask nobody for a token, only nodes that speak TLS do: ${nameAnother}`);
}

interface Destination {
  readonly ca?: string | undefined;
  /** A file for the token. Applications may read it at any moment, so that it changes as a whole. */
  readonly to?: string | undefined;
}

/** What tells an application of its token. @throws CommandError */
async function created({ ca: folder, to }: Destination, path: string, asked: object): Promise<string> {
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
  const endpoint = wayTo(folder);
  const { token } = (await askAny(endpoint, 'POST', path, asked)) as { readonly token: string };
  if (!to || !next) return exportCommand({ ...endpoint.variables, KV_TOKEN: token });
  write(`${token}\n`);
  renameSync(next, to);
  return exportCommand({ ...endpoint.variables, KV_TOKEN: '', KV_TOKEN_FILE: resolve(to) });
}

/** `get,put shop/cart:`; `*` stands for every keyspace. @throws CommandError */
function readGrant(text: string): Grant {
  const [, verbs = '', keyspace = '', prefix] = /^([a-z,]+) +([^/\s]+)(?:\/(.*))?$/s.exec(text) ?? [];
  if (verbs === '') {
    throw new CommandError(
      `--allow takes what may be done and where, such as 'get,put shop/cart:' or 'get *', got '${text}'`,
    );
  }
  return { verbs: verbs.split(','), ...(keyspace !== '*' && { keyspace }), ...(prefix && { prefix }) };
}

/** As it is typed. */
function describeRights({ admin, metrics, allow }: Rights): string {
  const grants = allow.map(({ verbs, keyspace = '*', prefix, encoding }) => {
    return `${verbs.join(',')} ${keyspace}${prefix === undefined ? '' : `/${prefix}`}${encoding ? ` (${encoding})` : ''}`;
  });
  return [...(admin ? ['everything'] : []), ...(metrics ? ['metrics'] : []), ...grants].join('; ');
}
