/** Reads the backups in a target, and says which of them are good. It needs no cluster. */
import { join } from 'node:path';
import { StorageError } from '@kv/lsm-storage';
import type { Report } from '../../command-line/command.ts';
import { CommandError } from '../../terminal/command-error.ts';
import { withProgress } from '../../terminal/progress.ts';
import { type Backup, filesOf, findBackups, originOf } from '../targets/backup-document.ts';
import { type BackupSpan, listSegments, readSpan } from '../targets/backup-log.ts';
import { describeScope, viewBackup } from './backup-report.ts';
import type { PrivateKeys } from '../targets/encryption.ts';
import { countIntactMarks, folderOfLog } from '../targets/log-index.ts';
import { StoredFiles } from '../targets/stored-files.ts';
import type { Target } from '../targets/target.ts';
import { makeTemporaryFolder } from '../targets/temporary-folder.ts';

/**
 * @param name only this backup
 * @param keys with them, it also proves that encrypted backups can be decrypted
 * @returns a line for each backup, under a line for its cluster
 * @throws CommandError with these lines, if a backup is damaged
 */
export async function verifyBackups(
  target: Target,
  name: string | undefined,
  stopped: AbortSignal,
  keys?: PrivateKeys,
): Promise<Report> {
  const { backups, damaged } = await findBackups(target, name);
  await keys?.checkFor(backups, target);
  const files = new StoredFiles(target);
  const byOrigin = new Map<string, string[]>();
  let bad = damaged.length;
  const views: object[] = [];
  await withProgress(async (show) => {
    for (const [index, backup] of backups.entries()) {
      show({ text: `reading backup ${backup.name}`, fraction: index / backups.length });
      const span = await readSpan(target, backup);
      const damage =
        (await files.damageOfBackup(backup.document, stopped)) ??
        span.indexDamage ??
        (await damageOfLog(target, span, stopped)) ??
        (keys && (await damageInDecrypting(target, backup, keys, stopped)));
      if (damage !== undefined) bad += 1;
      const origin = originOf(backup.document);
      const verdict =
        damage === undefined
          ? `is good: ${describeTimes(span)}${describeEncryption(backup, keys)}`
          : `is corrupted: ${damage}`;
      const scope = describeScope(backup.document).map((line) => `    ${line}`);
      byOrigin.set(origin, [...(byOrigin.get(origin) ?? []), `  backup ${backup.name} ${verdict}`, ...scope]);
      views.push({ ...viewBackup(span), good: damage === undefined, damage });
    }
  });
  const json = { backups: views, unreadable: damaged.map((each) => each.name) };
  const lines = [...byOrigin].flatMap(([origin, verdicts]) => [`${origin}:`, ...verdicts]);
  if (bad === 0) return { text: lines.join('\n'), json };
  const summary = `${bad} of ${backups.length + damaged.length} backups in ${target.name} are corrupted`;
  throw new CommandError([...lines, ...damaged.map(({ message }) => message), summary].join('\n'), 'BACKUP_DAMAGED', {
    details: json,
  });
}

async function damageOfLog(
  target: Target,
  { name, document, index }: Backup & Pick<BackupSpan, 'index'>,
  stopped: AbortSignal,
): Promise<string | undefined> {
  const marks = index?.marks ?? [];
  for (const { id } of document.members) {
    const folder = folderOfLog(name, id);
    const segments = marks.length === 0 ? [] : await listSegments(target, name, id);
    const intact = await countIntactMarks(marks, id, segments, (each) => target.digest(`${folder}/${each}`, stopped));
    if (intact === marks.length) continue;
    return `segments in ${folder} are missing or corrupted after ${marks[intact - 1]?.until ?? document.created}`;
  }
  return undefined;
}

/** Decrypts one file of each member. All others have passed their checksums, and were encrypted in the same way. */
async function damageInDecrypting(
  target: Target,
  { document }: Backup,
  keys: PrivateKeys,
  stopped: AbortSignal,
): Promise<string | undefined> {
  if (document.encryptedFor === undefined) return undefined;
  const temporary = await makeTemporaryFolder();
  try {
    for (const member of document.members) {
      const [stored = ''] = filesOf({ members: [member] });
      await target.fetch(stored, join(temporary.path, member.id));
      await keys.decrypt(join(temporary.path, member.id), stopped);
    }
    return undefined;
  } catch (error) {
    if (error instanceof StorageError) return 'its files cannot be decrypted';
    throw error;
  } finally {
    await temporary.remove();
  }
}

function describeEncryption({ document }: Backup, keys: PrivateKeys | undefined): string {
  if (document.encryptedFor === undefined) return '';
  return keys === undefined ? '; it is encrypted, and --key-file tests your key' : '; your key decrypts it';
}

function describeTimes({ created, latest, index }: BackupSpan): string {
  const made = `made ${created.toISOString()}`;
  if (latest <= created) return made;
  if (index?.marks === undefined) return `${made}; its log until ${latest.toISOString()} has no checksums to verify`;
  return `${made}, with what was written until ${latest.toISOString()}`;
}
