/** `kv restore`: writes a backup, or one keyspace of it, to a running cluster. */
import { connect, type KvClient } from '@kv/client-sdk';
import { isRestoring, maxKeyspaces } from '@kv/cluster-node';
import { type Endpoint, findEndpoint } from '../admin/endpoint.ts';
import type { BackedUpKeyspace } from '../backup/backup-document.ts';
import { chooseBackup, type ChosenBackup } from '../backup/choose-backup.ts';
import { copiesFor } from '../backup/keyspace-copies.ts';
import { readStatus } from '../backup/members.ts';
import { OpenCopies } from '../backup/open-copies.ts';
import { restoreKeyspace } from '../backup/restore-keyspace.ts';
import { openTarget, type Target } from '../backup/target.ts';
import { makeTemporaryFolder } from '../backup/temporary-folder.ts';
import type { Invocation } from '../command-line/command.ts';
import { CommandError } from '../terminal/command-error.ts';
import { untilStopped } from '../terminal/until-stopped.ts';

interface Options {
  readonly ca?: string;
  readonly from?: string;
  readonly name?: string;
  readonly at?: string;
  readonly keyspace: readonly string[];
}

export async function run({ options, usage }: Invocation<Options>): Promise<string> {
  if (!options.from) throw new CommandError(`say where the backup is: write ${usage}`);
  const at = options.at === undefined ? undefined : readTime(options.at);
  const endpoint = findEndpoint(options.ca);
  const target = await openTarget(options.from);
  let client: KvClient | undefined;
  try {
    const { backup, warnings } = await chooseBackup(target, options.name, at);
    const to = (client = await connect({ nodes: endpoint.addresses, tls: endpoint.tls, token: endpoint.token }));
    const keyspaces = await chooseKeyspaces(to, backup, options.keyspace);
    await checkRoom(to, keyspaces);
    const lines = await untilStopped((stopped) => restoreAll(to, target, backup, { keyspaces, endpoint, stopped }));
    const left = (await to.keyspaces.list()).filter(isRestoring).map((each) => each.name);
    const hint = `an interrupted kv restore left these keyspaces; delete them if no other kv restore runs now: ${left.join(', ')}`;
    const more = backup.log === undefined ? '' : `, with what was written until ${backup.log.until.toISOString()}`;
    const restored = `backup ${backup.name}, made ${backup.document.created}${more}`;
    return [...warnings, restored, ...lines, ...(left.length > 0 ? [hint] : [])].join('\n');
  } finally {
    await client?.close();
    await target.close();
  }
}

/** @throws CommandError */
function readTime(text: string): Date {
  const time = new Date(text);
  if (!Number.isNaN(time.getTime())) return time;
  throw new CommandError(`--at takes a time such as 2026-12-31T23:59:00Z, got ${text}`);
}

/**
 * Returns the named keyspaces, which will be replaced. Without names it returns all, and requires that they are empty
 * in the cluster. @throws CommandError
 */
async function chooseKeyspaces(
  client: KvClient,
  { document: { keyspaces }, log }: ChosenBackup,
  names: readonly string[],
): Promise<BackedUpKeyspace[]> {
  const missing = names.find((name) => !keyspaces.some((keyspace) => keyspace.name === name));
  if (missing !== undefined) {
    const known = keyspaces.map(({ name }) => name).join(', ');
    const earlier = log === undefined ? '' : ', or an earlier time with --at';
    throw new CommandError(`the backup has no keyspace ${missing}: choose one of ${known}${earlier}`);
  }
  if (names.length > 0) return keyspaces.filter(({ name }) => names.includes(name));
  const whole = keyspaces.filter((keyspace) => !isRestoring(keyspace));
  for (const { name } of await client.keyspaces.list()) {
    if (!keyspaces.some((keyspace) => keyspace.name === name)) continue;
    for await (const _ of client.keyspace(name).scan({ limit: 1, values: false })) {
      throw new CommandError(
        `keyspace ${name} of this cluster has values. To replace them by those of the backup, add --keyspace ${name}`,
      );
    }
  }
  return whole;
}

/** Otherwise the cluster would refuse a keyspace only after all its values are written. @throws CommandError */
async function checkRoom(client: KvClient, keyspaces: readonly BackedUpKeyspace[]): Promise<void> {
  const present = (await client.keyspaces.list()).filter((keyspace) => !isRestoring(keyspace));
  const excess = new Set([...present, ...keyspaces].map(({ name }) => name)).size - maxKeyspaces;
  if (excess <= 0) return;
  const others = present.map(({ name }) => name).filter((name) => !keyspaces.some((each) => each.name === name));
  throw new CommandError(
    `a cluster has at most ${maxKeyspaces} keyspaces: first drop ${excess} of ${others.join(', ')}`,
  );
}

interface RestoreOptions {
  readonly keyspaces: readonly BackedUpKeyspace[];
  readonly endpoint: Endpoint;
  readonly stopped: AbortSignal;
}

/** @returns a line for each keyspace, after one for each damaged copy */
async function restoreAll(
  client: KvClient,
  target: Target,
  backup: ChosenBackup,
  { keyspaces, endpoint, stopped }: RestoreOptions,
): Promise<string[]> {
  const { partitions } = backup.document;
  const temporary = await makeTemporaryFolder();
  let copies: OpenCopies | undefined;
  const restored: string[] = [];
  try {
    const opened = (copies = await OpenCopies.open(target, backup, { folder: temporary.path, stopped }));
    for (const keyspace of keyspaces) {
      const from = { ...opened.copiesOf(keyspace), partitions, stopped };
      const { lacking, ...placement } = copiesFor(opened.withDataCentres(keyspace), await readStatus(endpoint));
      const { written, crowded, behind } = await restoreKeyspace(client, from, keyspace, placement);
      const missing = `${crowded.length} siblings are missing, of keys that had too many, such as ${crowded[0]}`;
      const said = [
        `keyspace ${keyspace.name} is restored: ${written} values`,
        ...(lacking.length > 0 ? [`it has no copies in ${lacking.join(', ')}, where this cluster has no server`] : []),
        ...(crowded.length > 0 ? [missing] : []),
        ...(behind.length > 0 ? [`${behind.join(', ')} may serve the old values for a while`] : []),
      ];
      restored.push(said.join('; '));
    }
    return [...copies.damages, ...restored];
  } catch (error) {
    const lines = [...(copies?.damages ?? []), ...restored];
    if (lines.length === 0) throw error;
    const rest = keyspaces.slice(restored.length).map(({ name }) => `--keyspace ${name}`);
    const hint = `to restore what is left, add ${rest.join(' ')}`;
    throw new CommandError([...lines, (error as Error).message, ...(restored.length > 0 ? [hint] : [])].join('\n'));
  } finally {
    await copies?.close();
    await temporary.remove();
  }
}
