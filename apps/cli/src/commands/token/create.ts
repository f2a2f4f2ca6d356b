/** `kv token create`: makes a token for a client. */
import { type Destination, type Grant, issueToken } from '../../admin/tokens.ts';
import type { Invocation, Report } from '../../command-line/command.ts';
import { usageError } from '../../terminal/command-error.ts';
import { readDuration } from '../../terminal/units.ts';

interface Options extends Destination {
  readonly allow: readonly string[];
  readonly admin: boolean;
  readonly metrics: boolean;
  readonly ttl?: string;
}

export async function run({ options, args: [name], usage }: Invocation<Options>): Promise<Report> {
  const { admin, metrics, ttl } = options;
  const allow = options.allow.map(readGrant);
  if (allow.length === 0 && !admin && !metrics)
    throw usageError(`a token must have --allow, --admin or --metrics: write ${usage}`);
  if (ttl !== undefined) readDuration('ttl', ttl);
  return issueToken(options, '/v1/access', { name, allow, admin, metrics, ttl });
}

/** Parses a grant such as `get,put shop/cart:`. `*` stands for every keyspace. @throws CommandError */
function readGrant(text: string): Grant {
  const [, verbs = '', keyspace = '', prefix] = /^([a-z,]+) +([^/\s]+)(?:\/(.*))?$/s.exec(text) ?? [];
  if (verbs === '') {
    throw usageError(
      `--allow must name operations and a keyspace, such as 'get,put shop/cart:' or 'get *', got '${text}'`,
    );
  }
  if (prefix === '') {
    const remedy = `To allow all keys of the keyspace, write '${verbs} ${keyspace}'`;
    throw usageError(`--allow must have a prefix after the slash, got '${text}': is a variable empty? ${remedy}`);
  }
  return { verbs: verbs.split(','), ...(keyspace !== '*' && { keyspace }), ...(prefix && { prefix }) };
}
