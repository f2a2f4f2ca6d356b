/**
 * Checks that a write is newer than every version that its client saw before it began. The clock that stamps the write
 * has merged all those versions, from any coordinator.
 */
import { compareVersions } from '@kv/quorum';
import { describe, type History, shortVersion, type Violation } from '../history/history.ts';

export function ownWritesWin(history: History): Violation[] {
  return history.writes.flatMap((write) => {
    const { seen, version, ordered } = write;
    if (!ordered || seen === undefined || version === undefined || compareVersions(version, seen) > 0) return [];
    return [
      {
        check: 'own-writes-win',
        key: write.key,
        operations: [write.id],
        message: `a write is older than ${shortVersion(seen)}, which its client knew before: ${describe(write)}`,
      },
    ];
  });
}
