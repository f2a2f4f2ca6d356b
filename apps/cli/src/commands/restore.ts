/** `kv restore`: writes a backup, or one keyspace of it, to a running cluster. */
import { connect, type KvClient } from '@kv/client-sdk';
import { isRestoring, keyspaceNameForm, maxKeyspaces } from '@kv/cluster-node';
import { type Endpoint, findEndpoint } from '../admin/endpoint.ts';
import type { BackedUpKeyspace } from '../backup/backup-document.ts';
import { chooseBackup, type ChosenBackup } from '../backup/choose-backup.ts';
import { keysToOpen, type PrivateKeys } from '../backup/encryption.ts';
import { copiesFor, type Destination, type KeyspaceCopies } from '../backup/keyspace-copies.ts';
import { readStatus } from '../backup/members.ts';
import { OpenCopies } from '../backup/open-copies.ts';
import { countValues, type RestoredKeyspace, restoreKeyspace } from '../backup/restore-keyspace.ts';
import { bytesByMember, checkDisks, pauseForRoom, roomAt, sizeOf } from '../backup/restore-room.ts';
import { openTarget, type Target, type TargetOptions } from '../backup/target.ts';
import { makeTemporaryFolder } from '../backup/temporary-folder.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError, usageError } from '../terminal/command-error.ts';
import { confirm } from '../terminal/confirm.ts';
import { printable } from '../terminal/printable.ts';
import { type Progress, withProgress } from '../terminal/progress.ts';
import { warn } from '../terminal/say.ts';
import { untilStopped } from '../terminal/until-stopped.ts';

interface Options extends TargetOptions {
  readonly 'key-file'?: string;
  readonly ca?: string;
  readonly from?: string;
  readonly name?: string;
  readonly at?: string;
  readonly keyspace: readonly string[];
  readonly as?: string;
  readonly 'dry-run': boolean;
  readonly 'ignore-room': boolean;
  readonly yes: boolean;
}

export async function run({ options, usage }: Invocation<Options>): Promise<Report> {
  const { as, 'dry-run': isDry, 'ignore-room': ignoresRoom } = options;
  if (as !== undefined) checkNewName(as, options.keyspace);
  if (!options.from) throw usageError(`say where the backup is: write ${usage}`);
  const at = options.at === undefined ? undefined : readTime(options.at);
  const endpoint = findEndpoint(options.ca);
  const target = await openTarget(options.from, options);
  let client: KvClient | undefined;
  try {
    const { backup, warnings } = await chooseBackup(target, options.name, at);
    const keys = await keysToOpen(target, backup, options['key-file']);
    const to = (client = await connect({ nodes: endpoint.addresses, tls: endpoint.tls, token: endpoint.token }));
    const keyspaces = await chooseKeyspaces(to, backup, options.keyspace);
    const present = (await to.keyspaces.list()).filter((keyspace) => !isRestoring(keyspace)).map(({ name }) => name);
    checkRoom(present, as === undefined ? keyspaces.map(({ name }) => name) : [as]);
    if (as !== undefined && present.includes(as) && !isDry) {
      await confirm(`this replaces all data of keyspace ${as}`, options.yes);
    }
    const { damages, results } = await untilStopped((stopped) =>
      withProgress((show) =>
        restoreAll(to, target, backup, { keyspaces, keys, endpoint, stopped, as, present, isDry, ignoresRoom, show }),
      ),
    );
    const left = (await to.keyspaces.list()).filter(isRestoring).map((each) => each.name);
    const hint = `an interrupted kv restore left these keyspaces; delete them if no other kv restore runs now: ${left.join(', ')}`;
    const more = backup.log === undefined ? '' : `, with what was written until ${backup.log.until.toISOString()}`;
    const restored = `backup ${backup.name}, made ${backup.document.created}${more}`;
    const notes = [...(left.length > 0 ? [hint] : []), ...(isDry ? ['nothing was changed'] : [])];
    const lines = [...warnings, restored, ...damages, ...results.map((each) => describeResult(each, isDry)), ...notes];
    const until = backup.log?.until ?? backup.document.created;
    const json = { backup: backup.name, until, dryRun: isDry, keyspaces: results, warnings: [...warnings, ...damages] };
    return { text: lines.join('\n'), json };
  } finally {
    await client?.close();
    await target.close();
  }
}

/** Otherwise the cluster would refuse the name only after all values are written. @throws CommandError */
function checkNewName(name: string, keyspaces: readonly string[]): void {
  if (keyspaces.length !== 1) throw usageError('--as renames one keyspace: name it with --keyspace');
  if (keyspaceNameForm.test(name) && !isRestoring({ name })) return;
  throw usageError(`--as takes up to 64 lowercase letters, digits, dots, - and _, got ${JSON.stringify(name)}`);
}

/** @throws CommandError */
function readTime(text: string): Date {
  const time = new Date(text);
  if (!Number.isNaN(time.getTime())) return time;
  throw usageError(`--at takes a time such as 2026-12-31T23:59:00Z, got ${text}`);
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
    throw new CommandError(
      `the backup has no keyspace ${missing}: choose one of ${known}${earlier}`,
      'UNKNOWN_KEYSPACE',
    );
  }
  if (names.length > 0) return keyspaces.filter(({ name }) => names.includes(name));
  const whole = keyspaces.filter((keyspace) => !isRestoring(keyspace));
  for (const { name } of await client.keyspaces.list()) {
    if (!keyspaces.some((keyspace) => keyspace.name === name)) continue;
    for await (const _ of client.keyspace(name).scan({ limit: 1, values: false })) {
      throw new CommandError(
        `keyspace ${name} of this cluster has values. To replace them by those of the backup, add --keyspace ${name}`,
        'KEYSPACE_EXISTS',
      );
    }
  }
  return whole;
}

/** Otherwise the cluster would refuse a keyspace only after all its values are written. @throws CommandError */
function checkRoom(present: readonly string[], restored: readonly string[]): void {
  const excess = new Set([...present, ...restored]).size - maxKeyspaces;
  if (excess <= 0) return;
  const others = present.filter((name) => !restored.includes(name));
  throw new CommandError(
    `a cluster has at most ${maxKeyspaces} keyspaces: first drop ${excess} of ${others.join(', ')}`,
    'TOO_MANY_KEYSPACES',
  );
}

interface RestoreOptions {
  readonly keyspaces: readonly BackedUpKeyspace[];
  readonly keys: PrivateKeys | undefined;
  readonly endpoint: Endpoint;
  readonly stopped: AbortSignal;
  /** The name for the only keyspace. Default: its own. */
  readonly as: string | undefined;
  /** The names of the keyspaces in the cluster. */
  readonly present: readonly string[];
  readonly isDry: boolean;
  readonly ignoresRoom: boolean;
  readonly show: (progress: Progress) => void;
}

interface KeyspaceResult extends RestoredKeyspace {
  readonly name: string;
  /** True if the cluster had a keyspace of this name. */
  readonly replaces: boolean;
  /** Its data centres in which the cluster has no server. */
  readonly lacking: readonly string[];
}

/** @returns a sentence for each damaged copy, and the result for each keyspace */
async function restoreAll(
  client: KvClient,
  target: Target,
  backup: ChosenBackup,
  { keyspaces, keys, endpoint, stopped, as, present, isDry, ignoresRoom, show }: RestoreOptions,
): Promise<{ readonly damages: readonly string[]; readonly results: readonly KeyspaceResult[] }> {
  const { partitions } = backup.document;
  const temporary = await makeTemporaryFolder();
  let copies: OpenCopies | undefined;
  const results: KeyspaceResult[] = [];
  try {
    show({ text: `fetching backup ${backup.name}` });
    const opened = (copies = await OpenCopies.open(target, backup, { folder: temporary.path, stopped, keys }));
    const placementOf = (keyspace: BackedUpKeyspace, cluster: Destination): KeyspaceCopies => {
      const name = as ?? keyspace.name;
      // A copy under a new name goes to the data centres of the original.
      return copiesFor({ ...opened.withDataCentres(keyspace), ...(present.includes(name) && { name }) }, cluster);
    };
    const checkRoomOfDisks = async (): Promise<(bytes: number) => Promise<void>> => {
      const cluster = await readStatus(endpoint);
      const planned = keyspaces.map(async (keyspace) => {
        return { ...placementOf(keyspace, cluster), bytes: await sizeOf(opened.stores, keyspace, partitions) };
      });
      const needed = bytesByMember(await Promise.all(planned), cluster.members);
      const readRoom = roomAt(endpoint);
      const warning = checkDisks(needed, await readRoom());
      if (warning !== undefined) warn(warning);
      return pauseForRoom([...needed.keys()], readRoom, { stopped, warn });
    };
    const awaitRoom = ignoresRoom ? undefined : await checkRoomOfDisks();
    for (const keyspace of keyspaces) {
      const name = as ?? keyspace.name;
      const replaces = present.includes(name);
      const onProgress = (values: number): void => show({ text: `keyspace ${name}: ${values} values` });
      const from = { ...opened.copiesOf(keyspace), partitions, stopped, onProgress, awaitRoom };
      const { lacking, ...placement } = placementOf(keyspace, await readStatus(endpoint));
      const restored = isDry
        ? { written: await countValues(from, keyspace), crowded: [], behind: [] }
        : await restoreKeyspace(client, from, { ...keyspace, name }, placement, replaces || as === undefined);
      results.push({ name, replaces, lacking, ...restored });
    }
    return { damages: copies.damages, results };
  } catch (error) {
    const lines = [...(copies?.damages ?? []), ...results.map((each) => describeResult(each, isDry))];
    if (lines.length === 0) throw error;
    const rest = keyspaces.slice(results.length).map(({ name }) => `--keyspace ${name}`);
    const hints = results.length > 0 && !isDry ? [`to restore what is left, add ${rest.join(' ')}`] : [];
    const { message, code } = error as CommandError;
    throw new CommandError([...lines, message, ...hints].join('\n'), code, { details: { keyspaces: results } });
  } finally {
    await copies?.close();
    await temporary.remove();
  }
}

function describeResult({ name, written, replaces, lacking, crowded, behind }: KeyspaceResult, isDry: boolean): string {
  const missing = `${crowded.length} siblings are missing, of keys that had too many, such as ${printable(crowded[0] ?? '')}`;
  return [
    `keyspace ${name} ${isDry ? `would be ${replaces ? 'replaced' : 'created'}` : 'is restored'}: ${written} values`,
    ...(lacking.length > 0 ? [`it has no copies in ${lacking.join(', ')}, where this cluster has no server`] : []),
    ...(crowded.length > 0 ? [missing] : []),
    ...(behind.length > 0 ? [`${behind.join(', ')} may serve the old values for a while`] : []),
  ].join('; ');
}
