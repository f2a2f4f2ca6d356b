/** Decodes the entries of a scan page on demand. */
import type { Version } from '@kv/quorum';
import type { ScanReply } from '@kv/wire';
import { toBase64url } from '../values/base64url.ts';
import { KvError } from '../values/errors.ts';
import type { EntryReader } from './entry-reader.ts';
import type { FetchedPage } from './scan-walk.ts';
import { describedEntry, type ScanBounds, type ScanEntry } from './scan.ts';

/** @param clock observes the version of each decoded entry */
export function fetchedPage<Value>(
  { reply, hasSiblings }: { readonly reply: ScanReply; readonly hasSiblings: boolean },
  options: Pick<ScanBounds, 'values' | 'onUnreadable'>,
  reader: EntryReader<Value>,
  clock: { observed(version: Version): void },
): FetchedPage<Value | undefined> {
  const terms = { hasSiblings, values: options.values !== false };
  const entries = async (from: number, to: number): Promise<ScanEntry<Value | undefined>[]> => {
    const made: ScanEntry<Value | undefined>[] = [];
    for (const scanned of reply.entries.slice(from, to)) {
      const [entry, version] = describedEntry(scanned);
      clock.observed(version);
      try {
        const read = reader.scannedOf(entry, scanned.value, terms);
        made.push(read instanceof Promise ? await read : read);
      } catch (error) {
        if (!options.onUnreadable || !(error instanceof KvError)) throw error;
        options.onUnreadable(error);
      }
    }
    return made;
  };
  return { count: reply.entries.length, cursor: reply.cursor && toBase64url(reply.cursor), entries };
}
