/** `kv import redis://…`: copies the strings and hashes of one database of a running Redis. */
import { isUtf8 } from 'node:buffer';
import type { KvClient } from '@kv/client-sdk';
import { redisKeyspaces } from '@kv/node/redis';
import { findEndpoint } from '../../admin/endpoint.ts';
import { withKeyspaces } from '../../admin/keyspaces.ts';
import type { Invocation, Report } from '../../command-line/command.ts';
import { levelsOf, readTtl } from '../../data/call-options.ts';
import { failureAfter } from '../../data/failures.ts';
import { counted, intact, showKey } from '../../data/keys.ts';
import { withKeyspace } from '../../data/open-keyspace.ts';
import { CommandError, usageError } from '../../terminal/command-error.ts';
import { withProgress } from '../../terminal/progress.ts';
import { warn, warnAndWait } from '../../terminal/say.ts';
import { untilStopped } from '../../terminal/until-stopped.ts';
import { BadLine } from '../../transfer/entries/bad-line.ts';
import type { ImportEntry } from '../../transfer/entries/import-entry.ts';
import { Notes } from '../../transfer/entries/notes.ts';
import { Importer, type ImportResult, type ImportTarget, importTimeoutMs } from '../../transfer/importer.ts';
import { readRedisAddress } from '../../transfer/redis/redis-address.ts';
import type { RedisKey } from '../../transfer/redis/redis-server.ts';
import { RedisSource } from '../../transfer/redis/redis-source.ts';
import { faultOfInputs } from '../../transfer/whole-input.ts';
import type { Options } from './import.ts';

export async function run({ options, args: [url = '', ...others] }: Invocation<Options>): Promise<Report> {
  if (others.length > 0) throw usageError('import one database of a Redis at a time, and no file with it');
  const forFiles = (
    ['expires', 'columns', 'format', 'charset', 'lease-ttl', 'empty-values', 'trust-quotes', 'drop-metadata'] as const
  ).find((name) => options[name]);
  if (options.key.length > 0 || forFiles !== undefined)
    throw usageError(`--${forFiles ?? 'key'} is for files, not for a Redis`);
  const address = readRedisAddress(url);
  const { 'dry-run': isDryRun, keyspace: name = redisKeyspaces[address.database] } = options;
  if (name === undefined) throw usageError(`database ${address.database} has no keyspace by default: add --keyspace`);
  // As in Redis, a key without an expiry lives for ever, whatever the default of the keyspace is.
  const ttlMs = readTtl(options.ttl) ?? 0;
  const prefix = Buffer.from(intact(options.prefix ?? '', 'a prefix must be text'));
  using source = new RedisSource(address, options.partial);
  const { keys, warnings } = await source.open();
  for (const warning of warnings) warn(warning);
  const notes = new Notes();
  const result = isDryRun
    ? await copy(source, keys, notes, { ...nowhere, info: { ...plain, name }, prefix, isDryRun })
    : await withKeyspace(
        { ...options, keyspace: name, laterTimeoutMs: importTimeoutMs },
        ({ keyspace, info }) =>
          copy(source, keys, notes, {
            keyspace,
            info,
            options: { ...levelsOf(options, info), ttlMs },
            prefix,
            isDryRun,
          }),
        (client) => createForRedis(client, name, options.ca),
      );
  const { written, unknown, bad, error } = result;
  const report = { keyspace: name, ...(isDryRun ? { wouldWrite: written } : { written, unknown }), bad };
  const done = `${isDryRun ? 'would import' : 'imported'} ${counted(written, 'key')} into keyspace ${name}`;
  if (error !== undefined) {
    // Unwrap the importer's error: it names a line number, and Redis has no lines.
    const cause = error instanceof CommandError && error.cause instanceof CommandError ? error.cause : error;
    throw failureAfter(cause, `${done}. It is safe to run the import again`, report);
  }
  const fault = faultOfInputs([notes], options);
  if (fault !== undefined) throw failureAfter(fault, done, report);
  if (bad > 0)
    throw new CommandError(`${done}, and left out ${counted(bad, 'key')}`, 'KEYS_LEFT_OUT', { details: report });
  return { text: done, json: report };
}

/** A dry run asks no cluster, because the keyspace may not exist yet. */
const nowhere = { keyspace: {} as ImportTarget['keyspace'], options: {} };
const plain = { mode: 'eventual', conflict: 'last-write-wins', replicas: 1 } as const;

/** Creates a missing keyspace of a Redis database, as a node would. It does not use `client`, whose token may lack the permission. */
async function createForRedis(client: KvClient, name: string, folder: string | undefined): Promise<void> {
  if (!redisKeyspaces.includes(name) || client.cluster.keyspaces.some((keyspace) => keyspace.name === name)) return;
  await withKeyspaces(findEndpoint(folder), (keyspaces) => keyspaces.ensure(name, { mode: 'strong' }));
  // The client learns of the keyspace from this answer.
  await client.keyspaces.list();
}

/** @param total the number of keys that the Redis had at the start */
function copy(source: RedisSource, total: number, notes: Notes, target: ImportTarget): Promise<ImportResult> {
  // A scan may yield a key twice. The second time has the newer value.
  const importer = new Importer({ ...target, lastWins: true });
  return untilStopped((stopped) =>
    withProgress((show) => {
      let page: readonly RedisKey[] = [];
      let before = 0;
      async function* groups(): AsyncGenerator<(ImportEntry | BadLine)[]> {
        for await (page of source.pages()) {
          show({ text: counted(importer.written, 'key'), fraction: Math.min(1, before / Math.max(1, total)) });
          yield page.map((found, index) => entryOf(found, before + index));
          before += page.length;
        }
      }
      const onBadLine = ({ line, reason }: BadLine): Promise<void> => {
        const key = page[line - before]?.key ?? Buffer.alloc(0);
        return warnAndWait(
          `left out ${key.length === 0 ? '""' : showKey(isUtf8(key) ? key.toString() : key)}: ${reason}`,
        );
      };
      return importer.run({ groups: groups(), notes, onBadLine }, stopped);
    }),
  );
}

function entryOf(found: RedisKey, line: number): ImportEntry | BadLine {
  if ('refusal' in found) return new BadLine({ line }, found.refusal);
  const { value: bytes, contentType, deadline: expiresAt } = found.entry;
  return { line, key: found.key, values: [{ bytes, contentType, expiresAt }] };
}
