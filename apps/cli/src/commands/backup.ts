/** `kv backup`: copies a running cluster as it is in one moment, and goes on to copy what is written if it is to. */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { type Endpoint, findEndpoint } from '../admin/endpoint.ts';
import { checkBackupName, checkNameIsFree, filesOf } from '../backup/backup-document.ts';
import { removeLog } from '../backup/backup-log.ts';
import { type CopiedCluster, copyCluster } from '../backup/copy-cluster.ts';
import { follow, type FollowSteps } from '../backup/follow.ts';
import { LogFollower } from '../backup/log-follower.ts';
import { removeOld } from '../backup/remove-old.ts';
import { openTarget, type Target } from '../backup/target.ts';
import { verifyBackups } from '../backup/verify-backups.ts';
import { CommandError } from '../terminal/command-error.ts';
import { readCommandLine } from '../terminal/command-line.ts';
import { say, warn } from '../terminal/say.ts';
import { untilStopped } from '../terminal/until-stopped.ts';

export async function run(args: readonly string[], kv: string): Promise<string> {
  const usage = `${kv} backup --to DIR`;
  const { values } = readCommandLine(args, {
    usage,
    options: {
      ...{ to: { type: 'string' }, name: { type: 'string' }, keep: { type: 'string' }, ca: { type: 'string' } },
      follow: { type: 'boolean', default: false },
      verify: { type: 'boolean', default: false },
    },
    arguments: [0, 0],
  });
  const { to, name = nameOf(new Date()), ca, follow: follows, verify } = values;
  if (!to) throw new CommandError(`say where the backup is to be kept: write ${usage}`);
  if (values.keep !== undefined && !/^[1-9]\d{0,5}$/.test(values.keep)) {
    throw new CommandError(`--keep takes how many ${follows ? 'days' : 'backups'} are to be kept, got ${values.keep}`);
  }
  checkBackupName(name);
  if (follows && values.name !== undefined) {
    throw new CommandError('--follow may make several backups, and names them itself: leave out --name');
  }
  if (verify && (follows || values.keep !== undefined)) {
    throw new CommandError('--verify only reads the backups that there are: leave out --follow and --keep');
  }
  const target = await openTarget(to);
  const keep = Number(values.keep ?? Infinity);
  try {
    return await untilStopped(async (stopped) => {
      if (verify) return verifyBackups(target, values.name, stopped);
      if (follows) return followUntilStopped(() => findEndpoint(ca), target, { keep, stopped });
      await checkNameIsFree(target, name);
      const copied = await copyCluster(findEndpoint(ca), target, { name, stopped, waiting });
      const made = describe(target, copied);
      const removal = await removeOld(target, copied, keep, stopped).catch(({ message }: Error) => {
        throw new CommandError(`${made}\nold backups are not removed: ${message}`);
      });
      return [made, ...removal].join('\n');
    });
  } finally {
    await target.close();
  }
}

interface Following {
  /** Days of history. */
  readonly keep: number;
  readonly stopped: AbortSignal;
  /** How often logs are fetched while files are copied. */
  readonly everyMs?: number;
}

async function followUntilStopped(endpoint: () => Endpoint, target: Target, options: Following): Promise<string> {
  const steps = stepsToFollow(endpoint, target, options);
  try {
    await follow(steps);
  } finally {
    await steps.close();
  }
  return 'stopped: everything that was written until now is copied';
}

/** @param way looked up each time: tokens and certificates are replaced now and then */
export function stepsToFollow(
  endpoint: () => Endpoint,
  target: Target,
  { keep, ...options }: Following,
): FollowSteps<LogFollower> & { close(): Promise<void> } {
  const { stopped } = options;
  let endRemoval = async (): Promise<void> => undefined;
  return {
    stopped,
    async begin(last) {
      // The removal of old backups could delete files that the new backup needs.
      await endRemoval();
      const { copied, log } = await beginFollowed(endpoint(), target, last, options);
      if (last !== undefined) await endFollowed(endpoint(), last, log);
      say(`${describe(target, copied)}\nwhat is written from now on is copied too, until you stop this command`);
      endRemoval = removeBeside(target, copied, keep);
      return log;
    },
    fetch: async (log) => log.fetch(endpoint()),
    end: async (log) => log.end(endpoint()),
    warn,
    wait: (ms) => pause(ms, undefined, { signal: stopped }).catch(() => undefined),
    close: () => endRemoval(),
  };
}

/** Removes old backups while the new one is followed: that may take long, and must go on if this fails. @returns what ends it */
function removeBeside(target: Target, copied: CopiedCluster, days: number): () => Promise<void> {
  const end = new AbortController();
  const removed = removeOld(target, copied, days, end.signal).then(
    (lines) => lines.forEach(say),
    ({ message }: Error) => {
      if (!end.signal.aborted) warn(`old backups are not removed: ${message}`);
    },
  );
  return () => {
    end.abort();
    return removed;
  };
}

/**
 * Members keep only a limited log. So it is fetched also while the files are copied.
 * @param last the backup that was followed until now
 */
async function beginFollowed(
  endpoint: Endpoint,
  target: Target,
  last: LogFollower | undefined,
  options: Omit<Following, 'keep'>,
): Promise<{ readonly copied: CopiedCluster; readonly log: LogFollower }> {
  const name = nameOf(new Date());
  let log: LogFollower | undefined;
  const meanwhile = (copies: Pick<CopiedCluster, 'path' | 'present'>): Promise<unknown> => {
    log ??= new LogFollower(target, name, copies);
    return Promise.allSettled([log.fetchEarly(endpoint), last?.fetch(endpoint)]);
  };
  try {
    const beside = last?.path.split('/').at(-1);
    const copied = await copyCluster(endpoint, target, { ...options, name, follows: true, beside, meanwhile, waiting });
    return { copied, log: log ?? new LogFollower(target, name, copied) };
  } catch (error) {
    if (log !== undefined) await removeLog(target, name, log.members).catch(() => undefined);
    throw error;
  }
}

/** Copies the log of the last backup up to the beginning of the next one, so that there is no gap between them. */
async function endFollowed(endpoint: Endpoint, last: LogFollower, next: LogFollower): Promise<void> {
  try {
    await last.fetch(endpoint);
  } catch (error) {
    // Members that have only the log of the new backup say that another one took the place of the last.
    if (!['UNKNOWN_BACKUP', 'BACKUP_REPLACED'].includes((error as CommandError).code ?? '')) {
      await next.end(endpoint);
      throw error;
    }
    warn(
      `the log of backup ${last.name} could not be copied to its end: the last moments before ${next.name} are missing`,
    );
  }
  await last.end(endpoint);
}

function waiting(reason: string): void {
  warn(`${reason}; the backup waits for up to ten minutes`);
}

function describe(target: Target, copied: CopiedCluster): string {
  const { name, document, present, absent, newFiles, newBytes, warnings } = copied;
  const files = `${filesOf(document).length} files, ${newFiles} of them new (${megabytes(newBytes)})`;
  return [
    ...warnings,
    `backup ${name} of ${present.length} members is in ${target.name}: ${files}`,
    ...(absent.length === 0 ? [] : [`without ${absent.join(', ')}: the others have copies of all keys`]),
  ].join('\n');
}

/**
 * Names a backup after its time, in characters that every file system accepts. Random digits follow, because several clusters may be copied
 * to one folder in the same second.
 */
function nameOf(now: Date): string {
  return `${now.toISOString().slice(0, 19).replaceAll(':', '-')}Z-${randomBytes(3).toString('hex')}`;
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
