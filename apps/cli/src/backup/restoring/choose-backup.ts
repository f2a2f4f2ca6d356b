/** Chooses the backup, the moment and the keyspaces that `kv restore` restores. */
import { isRestoring } from '@kv/cluster-node/internal';
import { CommandError } from '../../terminal/command-error.ts';
import {
  type BackedUpKeyspace,
  type Backup,
  type BackupDocument,
  centresIn,
  findBackups,
  originOf,
} from '../targets/backup-document.ts';
import { type BackupSpan, readSpan } from '../targets/backup-log.ts';
import { keyspacesAt } from '../following/keyspace-timeline.ts';
import type { Departure, LogMark } from '../targets/log-index.ts';
import { areTooFewLeft } from '../copying/members.ts';
import { lossNotAccepted } from './data-loss.ts';
import { findHiding } from './hidden-backups.ts';
import type { RestoreSource } from './restore-state.ts';
import type { Target } from '../targets/target.ts';

/** In this description, the keyspaces are those that existed at the chosen moment. */
export interface ChosenBackup extends Backup {
  /** The part of the log to replay. Undefined if the chosen moment is that of the backup itself. */
  readonly log?: { readonly until: Date; readonly marks: readonly LogMark[] | undefined } | undefined;
  /** Sentences about the keyspaces and writes of that moment that the log may lack. */
  readonly doubts?: readonly string[];
  /** The keyspaces whose keys may get older values than they had at that moment, with the reason. */
  readonly inexact?: Inexact | undefined;
  /** Set if that moment may have had other keyspaces. The names are those that may have belonged to another keyspace. */
  readonly unsure?: Inexact | undefined;
}

interface Inexact {
  readonly names: readonly string[];
  readonly reason: string;
}

export interface Choice {
  readonly backup: ChosenBackup;
  /** Sentences about corrupted files of other moments, and about a log that cannot be verified. */
  readonly warnings: readonly string[];
}

/**
 * Like {@link chooseBackup}. But if the options equal those of an interrupted restore, it chooses the same backup and moment
 * as that restore, even if the target has later ones by now. @throws CommandError
 */
export async function chooseSource(
  target: Target,
  requested: RestoreSource['requested'],
  interrupted: RestoreSource | undefined,
): Promise<Choice & { readonly source: RestoreSource }> {
  const { name, at } = requested;
  const isRepeated =
    interrupted !== undefined && interrupted.requested.name === name && interrupted.requested.at === at;
  const choice = isRepeated
    ? await chooseAgain(target, interrupted)
    : await chooseBackup(target, name, at === undefined ? undefined : new Date(at));
  const { name: backup, document, log } = choice.backup;
  const until = log?.until.toISOString() ?? document.created;
  return { ...choice, source: { backup, created: document.created, until, requested } };
}

async function chooseAgain(target: Target, { backup, until }: RestoreSource): Promise<Choice> {
  try {
    return await chooseBackup(target, backup, new Date(until));
  } catch (cause) {
    if (!(cause instanceof CommandError)) throw cause;
    const problem = `the unfinished restore of backup ${backup} cannot be resumed: ${cause.message}`;
    const remedy = 'to begin anew, give another --name or --at, or drop the keyspaces named restoring.*';
    throw new CommandError(`${problem}\n${remedy}`, cause.code, { cause });
  }
}

/**
 * Returns the backup that can restore the moment `at`. Without `at`, returns the one that can restore the latest moment.
 * @throws CommandError
 */
export async function chooseBackup(target: Target, name: string | undefined, at: Date | undefined): Promise<Choice> {
  const { backups, damaged } = await findBackups(target, name);
  const spans: BackupSpan[] = [];
  for (const backup of backups) spans.push(await readSpan(target, backup));
  const warnings = [...damaged.map(({ message }) => message), ...spans.flatMap(({ indexDamage }) => indexDamage ?? [])];
  const refuse = (code: string, ...reason: string[]): CommandError =>
    new CommandError([...warnings, ...reason].join('\n'), code);
  if (spans.length === 0) throw refuse('BACKUP_DAMAGED');
  // For a given moment the newest backup is best: it has the shortest log to replay.
  const candidates =
    at === undefined
      ? spans.toSorted((a, b) => b.latest.getTime() - a.latest.getTime())
      : spans.filter(({ created, latest }) => created <= at && at <= latest);
  const [best] = candidates;
  if (best === undefined)
    throw refuse('NO_BACKUP', `${at?.toISOString()} is not in ${target.name}, which has ${timesIn(spans)}`);
  const newest = [...new Map(candidates.toReversed().map((span) => [originOf(span.document), span])).values()];
  if (newest.length > 1) throw refuse('BACKUP_AMBIGUOUS', askForName(target, newest));
  // A backup that covers the given moment restores it exactly, even if other backups are corrupted.
  const hiding = at === undefined ? await findHiding(target, best, spans, damaged) : [];
  if (hiding.length > 0) {
    // If the backup has a log, its name alone means one moment to a restore, and another one to a get or an export.
    const hasLog = best.latest > best.created || best.indexDamage !== undefined;
    const moment = hasLog ? ` --at ${best.latest.toISOString()}` : '';
    const choice = `To use the data of ${best.latest.toISOString()}, add --name ${best.name}${moment}`;
    const reason = `later data may exist, but a corrupted file makes it unreadable. ${choice}`;
    throw new CommandError([...hiding, reason].join('\n'), 'BACKUP_DAMAGED');
  }
  const backup = asOf(best, at ?? best.latest);
  if (backup.log !== undefined && backup.log.marks === undefined) {
    warnings.push(
      'release 0.2.0 copied this log, and did not list its segments: if the last segments are lost, the data is from an earlier time',
    );
  }
  return { backup, warnings };
}

/** Returns the named backup as of its own moment. It reads no log, so a corrupted log does not matter. @throws CommandError */
export async function chooseWithoutLog(target: Target, name: string): Promise<Choice> {
  const { backups, damaged } = await findBackups(target, name);
  const [backup] = backups;
  if (backup === undefined) throw new CommandError(damaged.map(({ message }) => message).join('\n'), 'BACKUP_DAMAGED');
  return { backup, warnings: [] };
}

/** Returns the named keyspaces, or all if there are no names. @throws CommandError */
export function chooseKeyspaces(
  backup: ChosenBackup,
  names: readonly string[],
  acceptsLoss: boolean,
): BackedUpKeyspace[] {
  const keyspaces = namedKeyspaces(backup, names);
  const { inexact, unsure, name: backupName, document } = backup;
  if (!acceptsLoss && names.length === 0 && document.uncovered?.length) {
    const lacking = `backup ${backupName} lacks the keyspaces ${document.uncovered.join(', ')}`;
    throw lossNotAccepted(`${lacking}: kv backup list shows other backups, and --name chooses one`);
  }
  if (!acceptsLoss && inexact && keyspaces.some(({ name }) => inexact.names.includes(name)))
    throw lossNotAccepted(inexact.reason);
  if (!acceptsLoss && unsure && (names.length === 0 || names.some((name) => unsure.names.includes(name))))
    throw lossNotAccepted(unsure.reason);
  return keyspaces;
}

function namedKeyspaces({ name: backup, document, log }: ChosenBackup, names: readonly string[]): BackedUpKeyspace[] {
  const { keyspaces, dataCentre, uncovered } = document;
  const missing = names.find((name) => !keyspaces.some((keyspace) => keyspace.name === name));
  if (missing !== undefined && uncovered?.includes(missing)) {
    const found = `backup ${backup} is of ${dataCentre}, which had too few replicas of keyspace ${missing}`;
    throw new CommandError(
      `${found}: find another one with kv backup list, and choose it with --name`,
      'UNKNOWN_KEYSPACE',
    );
  }
  if (missing !== undefined) {
    const known = keyspaces.map(({ name }) => name).join(', ');
    const earlier = log === undefined ? '' : ', or an earlier time with --at';
    throw new CommandError(
      `the backup has no keyspace ${missing}: choose one of ${known}${earlier}`,
      'UNKNOWN_KEYSPACE',
    );
  }
  if (names.length > 0) return keyspaces.filter(({ name }) => names.includes(name));
  return keyspaces.filter((keyspace) => !isRestoring(keyspace));
}

export function describeChoice({ name, document, log }: ChosenBackup): string {
  const more = log === undefined ? '' : `, with the data written until ${log.until.toISOString()}`;
  return `backup ${name}, made ${document.created}${more}`;
}

function asOf({ name, document, created, index }: BackupSpan, until: Date): ChosenBackup {
  if (index === undefined || until <= created) return { name, document };
  const { keyspaces, doubt, reused = [] } = keyspacesAt(document, index, until);
  const marks = index.marks?.slice(0, index.marks.findIndex((mark) => new Date(mark.until) >= until) + 1);
  const then = { ...document, keyspaces };
  const departure = index.departures?.find(({ after, at }) => new Date(after) < until && until < new Date(at));
  const inexact = departure && doubtAbout(departure, then, marks?.at(-1));
  const doubts = [doubt, inexact?.reason].filter((each) => each !== undefined);
  const unsure = doubt === undefined ? undefined : { names: reused, reason: doubt };
  return { name, document: then, log: { until, marks }, doubts, inexact, unsure };
}

/** A node that leaves hands over only the newest version of each key. So the logs of the other nodes may lack the older versions. */
function doubtAbout({ after, at, members }: Departure, document: BackupDocument, mark?: LogMark): Inexact | undefined {
  const lacking = { damaged: members, absent: document.absent + (mark?.absent ?? 0) };
  const names = document.keyspaces
    .filter((each) => areTooFewLeft(each, lacking, centresIn(document)))
    .map(({ name }) => name);
  if (names.length === 0) return undefined;
  const cause = `nodes left between ${after} and ${at}, before their last writes were copied`;
  const exact = `With --at ${after} or --at ${at} all values are exact`;
  return { names, reason: `${cause}: keys of ${names.join(', ')} may get older values. ${exact}` };
}

function timesIn(spans: readonly BackupSpan[]): string {
  const followed = spans.filter(({ created, latest }) => latest > created);
  const times = followed.map(({ created, latest }) => `${created.toISOString()} to ${latest.toISOString()}`);
  return times.join(', ') || 'no log of writes: kv backup --follow makes one';
}

function askForName(target: Target, newest: readonly BackupSpan[]): string {
  const names = newest.map(({ name, latest }) => `${name} (until ${latest.toISOString()})`).join(', ');
  const isRefounded = new Set(newest.map(({ document }) => document.clusterId)).size < newest.length;
  return [
    `${target.name} has backups of ${newest.length} clusters: choose one with --name. The newest of each are ${names}`,
    ...(isRefounded
      ? ['a cluster was bootstrapped again on empty directories: its later backups lack the data from before']
      : []),
  ].join('\n');
}
