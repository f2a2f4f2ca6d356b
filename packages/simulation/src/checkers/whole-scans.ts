/**
 * Checks that scans are complete. With R + W > N, a scan returns each key within its bounds exactly once if the key was
 * acknowledged before the scan began and cannot have been deleted before it ended. The version is at least as high as
 * the acknowledged one. Every entry is within the bounds, and was written under that version.
 */
import { compareVersions, sameVersion } from '@kv/quorum';
import {
  describe,
  type History,
  isAcknowledged,
  isWithin,
  type ScannedRecord,
  type ScanRecord,
  shortVersion,
  type Violation,
  type WriteRecord,
} from '../history/history.ts';

export function wholeScans(history: History, scans: readonly ScanRecord[]): Violation[] {
  return scans.flatMap((scan) => [
    ...twiceIn(scan),
    ...beyondBoundsIn(scan),
    ...scan.found.flatMap((found) => foreignIn(found, scan, history)),
    ...history.writes
      .filter((write) => mustShow(write, scan, history) && !shows(scan, write))
      .map((write) => violation(scan, `a scan missed ${describe(write)}`, write)),
  ]);
}

function twiceIn(scan: ScanRecord): Violation[] {
  const keys = scan.found.map(({ key }) => key);
  return keys.filter((key, index) => keys.indexOf(key) !== index).map((key) => violation(scan, `${key} came twice`));
}

function beyondBoundsIn(scan: ScanRecord): Violation[] {
  const beyond = scan.found.filter(({ key }) => !isWithin(key, scan.bounds));
  return beyond.map(({ key }) => violation(scan, `${key} is not within ${JSON.stringify(scan.bounds)}`));
}

/** Finds an entry that no write explains. A write of unknown version matches any version. */
function foreignIn({ key, version, value }: ScannedRecord, scan: ScanRecord, { writes }: History): Violation[] {
  const writers = writes.filter(
    (write) => write.key === key && write.kind === 'put' && write.startedAt <= scan.endedAt,
  );
  const isIts = (write: WriteRecord): boolean =>
    write.value === value && (write.version === undefined || sameVersion(write.version, version));
  if (writers.some((write) => write.outcome !== 'rejected' && isIts(write))) return [];
  return [violation(scan, `nobody wrote ${shortVersion(version)} (${value}) to ${key}`)];
}

function mustShow(write: WriteRecord, scan: ScanRecord, { replicas, writes }: History): boolean {
  if (write.kind !== 'put' || write.ttlMs !== undefined || !write.strict || !isAcknowledged(write)) return false;
  if (!isWithin(write.key, scan.bounds)) return false;
  if (write.endedAt >= scan.startedAt || scan.r + write.w <= replicas) return false;
  const mayRemove = (other: WriteRecord): boolean =>
    other.key === write.key &&
    (other.kind === 'delete' || other.ttlMs !== undefined) &&
    other.outcome !== 'rejected' &&
    other.startedAt < scan.endedAt &&
    !isOlder(other, write);
  return !writes.some(mayRemove);
}

function isOlder({ version }: WriteRecord, than: WriteRecord): boolean {
  return version !== undefined && than.version !== undefined && compareVersions(version, than.version) < 0;
}

function shows({ found }: ScanRecord, { key, version }: WriteRecord): boolean {
  const shown = found.find((record) => record.key === key);
  return shown !== undefined && (version === undefined || compareVersions(shown.version, version) >= 0);
}

function violation(scan: ScanRecord, message: string, write?: WriteRecord): Violation {
  const operations = write === undefined ? [scan.id] : [write.id, scan.id];
  const times = `[${scan.startedAt.toFixed(1)}..${scan.endedAt.toFixed(1)}]`;
  return { check: 'whole-scans', operations, message: `${message}: ${scan.id} r=${scan.r} ${times}` };
}
