/** The names of backups, and the lines that `kv backup` prints about them. */
import { randomBytes } from 'node:crypto';
import { warn } from '../terminal/say.ts';
import { filesOf } from './backup-document.ts';
import type { BackupSpan } from './backup-log.ts';
import type { CopiedCluster } from './copy-cluster.ts';
import type { Target } from './target.ts';

export function warnWaiting(reason: string): void {
  warn(`${reason}; the backup waits for up to ten minutes`);
}

export function describeBackup(target: Target, copied: CopiedCluster): string {
  const { name, document, present, absent, newFiles, newBytes, skippedFiles, warnings } = copied;
  const files = `${filesOf(document).length} files, ${newFiles} of them new (${megabytes(newBytes)})`;
  return [
    ...warnings,
    `backup ${name} of ${present.length} members is in ${target.name}${document.encryptedFor ? ', encrypted' : ''}: ${files}`,
    ...(skippedFiles === 0 ? [] : [`${skippedFiles} files were verified recently, and were skipped`]),
    ...(absent.length === 0 ? [] : [`without ${absent.join(', ')}: the others have replicas of all keys`]),
  ].join('\n');
}

/** A backup as `--json` shows it. `until` is the latest moment that it can restore. */
export function viewBackup({ name, document, created, latest }: BackupSpan): object {
  const { clusterId, founding, encryptedFor } = document;
  const [members, keyspaces] = [document.members, document.keyspaces].map((all) => all.map((each) => each.name));
  return { name, created, until: latest, clusterId, founding, members, keyspaces, encryptedFor };
}

/**
 * Names a backup after its time, in characters that every file system accepts. Random digits follow, because several clusters may be copied
 * to one folder in the same second.
 */
export function nameOf(now: Date): string {
  return `${now.toISOString().slice(0, 19).replaceAll(':', '-')}Z-${randomBytes(3).toString('hex')}`;
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
