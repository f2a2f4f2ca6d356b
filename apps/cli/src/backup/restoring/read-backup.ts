/** Gives `kv get` and `kv export` the values of a backup. It needs no cluster. */
import type { Key, ScanBounds, Sibling } from '@kv/client-sdk';
import { decodeKey, encodeKey, scanMessage } from '@kv/client-sdk/internal';
import type { BucketReader, StoredEntry } from '@kv/cluster-node/internal';
import { formatVersion } from '@kv/quorum';
import { failureOf } from '../../data/failures.ts';
import { type Progress, withProgress } from '../../terminal/progress.ts';
import { warn } from '../../terminal/say.ts';
import { readTime } from '../../terminal/times.ts';
import { untilStopped } from '../../terminal/until-stopped.ts';
import { describeScope } from '../copying/backup-report.ts';
import type { BackedUpKeyspace } from '../targets/backup-document.ts';
import { keysToOpen } from '../targets/encryption.ts';
import { openTarget } from '../targets/open-target.ts';
import { chooseBackup, chooseKeyspaces, chooseWithoutLog, describeChoice } from './choose-backup.ts';
import { findEntry, openAtMoment, selectEntries } from './moment-reader.ts';
import type { BackupOptions } from './read-options.ts';
import { withCopies } from './restore-backup.ts';

type Options = BackupOptions & { readonly from: string; readonly keyspace: string };
type Show = (progress: Progress) => void;

export interface BackedUpEntry {
  readonly key: Key;
  /** The value of the key, or all its siblings. */
  readonly siblings: readonly Sibling<Uint8Array>[];
}

/** Returns no value if the key had none. @throws CommandError */
export async function getFromBackup(key: Key, options: Options): Promise<BackedUpEntry['siblings']> {
  const bytes = checked(() => encodeKey(key));
  return withReader(options, async (reader) => {
    const entry = await findEntry(reader, bytes);
    return entry === undefined ? [] : unpacked(reader, entry).siblings;
  });
}

/** The entries can be read only during `work`. @throws CommandError */
export async function scanBackup<Result>(
  bounds: Pick<ScanBounds, 'prefix' | 'range' | 'segment'>,
  options: Options,
  work: (entries: AsyncIterable<BackedUpEntry>, show: Show) => Promise<Result>,
): Promise<Result> {
  const selection = checked(() => scanMessage(bounds));
  async function* entries(reader: BucketReader, stopped: AbortSignal): AsyncGenerator<BackedUpEntry> {
    for await (const batch of selectEntries(reader, selection)) {
      stopped.throwIfAborted();
      for (const entry of batch) yield unpacked(reader, entry);
    }
  }
  return withReader(options, (reader, stopped, show) => work(entries(reader, stopped), show));
}

/** Chooses and checks the backup as a restore does, except that a name without a time means the moment of that backup. */
async function withReader<Result>(
  options: Options,
  work: (reader: BucketReader, stopped: AbortSignal, show: Show) => Promise<Result>,
): Promise<Result> {
  const { name, 'accept-data-loss': acceptsLoss } = options;
  const at = options.at === undefined ? undefined : readTime('at', options.at);
  await using target = await openTarget(options.from, options);
  const { backup, warnings } =
    name !== undefined && at === undefined
      ? await chooseWithoutLog(target, name)
      : await chooseBackup(target, name, at);
  const keys = await keysToOpen(target, backup, options['key-file']);
  const keyspace = chooseKeyspaces(backup, [options.keyspace], acceptsLoss)[0] as BackedUpKeyspace;
  if (process.stderr.isTTY) warn(describeChoice(backup));
  for (const each of [...warnings, ...(backup.doubts ?? []), ...describeScope(backup.document)]) warn(each);
  return await untilStopped((stopped) =>
    withProgress((show) =>
      withCopies(target, { backup, keys, stopped, show }, async (copies) => {
        try {
          const result = await work(await openAtMoment(copies, backup, keyspace, acceptsLoss), stopped, show);
          stopped.throwIfAborted();
          return result;
        } finally {
          for (const damage of copies.damages) warn(damage);
        }
      }),
    ),
  );
}

function unpacked(reader: BucketReader, { key, values }: StoredEntry): BackedUpEntry {
  const siblings = values.map((packed) => {
    const { value, contentType, deadline: expiresAt } = reader.unpack(packed);
    const { version } = packed;
    return { value, contentType, expiresAt, version: formatVersion(version), writtenAt: version.ms };
  });
  return { key: decodeKey(key), siblings };
}

/** Uses the SDK's checks of keys and bounds, so that a read from a backup refuses the same input as a read from a cluster. */
function checked<Result>(encode: () => Result): Result {
  try {
    return encode();
  } catch (error) {
    throw failureOf(error);
  }
}
