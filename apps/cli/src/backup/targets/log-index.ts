/** The index of a backup's log: how far the log reaches, and which segments it needs for that. See docs/formats/backup.md. */
import { createHash } from 'node:crypto';
import { keyspaceSchema } from '@kv/node/formats';
import { z } from 'zod';
import { type JsonFile, type JsonFormat, readJson, writeJson } from './checked-json.ts';
import { inParallel } from './in-parallel.ts';
import type { Target } from './target.ts';

const markSchema = z.object({
  /** Every write that was acknowledged before this time is in the segments up to `ends`. */
  until: z.iso.datetime(),
  /** How many members of the backup were down then. */
  absent: z.number().int().nonnegative(),
  /** By member id: its last segment, and the checksum of all its segments up to that one. */
  ends: z.record(z.string(), z.object({ segment: z.string(), chain: z.string() })),
});

/** Between these two marks, so many members left, and took the ends of their logs along. */
const departureSchema = z.object({ after: z.iso.datetime(), at: z.iso.datetime(), members: z.number().int() });

const indexSchema = z.object({
  /** The time of the last mark. */
  until: z.iso.datetime(),
  /** The keyspaces after each change, the newest last. The change was made between `after` and `at`. */
  found: z.array(
    z.object({ at: z.iso.datetime(), after: z.iso.datetime().optional(), keyspaces: z.array(keyspaceSchema) }),
  ),
  /** The oldest first. Release 0.2.0 wrote none. */
  marks: z.array(markSchema).optional(),
  /** The checksum leaves it out, so that earlier releases accept the index. */
  departures: z.array(departureSchema).optional(),
});

export type LogIndex = z.output<typeof indexSchema>;
export type Departure = z.output<typeof departureSchema>;
export type LogMark = z.output<typeof markSchema>;

const format: JsonFormat<LogIndex> = { schema: indexSchema, checked: ['until', 'found', 'marks'] };

export function folderOfLog(name: string, id: string): string {
  return `logs/${name}/${id}`;
}

export function pathOfIndex(name: string): string {
  return `logs/${name}/until`;
}

export function readIndex(target: Target, name: string): Promise<JsonFile<LogIndex>> {
  return readJson(target, pathOfIndex(name), format);
}

export function writeIndex(target: Target, name: string, index: LogIndex): Promise<void> {
  return writeJson(target, pathOfIndex(name), format, index);
}

/** Extends the checksum of a member's segments, which begins as '', by the SHA-256 of the next one. */
export function extendChain(chain: string, sha256: string): string {
  return createHash('sha256').update(`${chain}${sha256}`).digest('hex');
}

/**
 * Appends a mark, and thins out the older ones, because the index is rewritten every ten seconds. The gap before a mark is at most a
 * quarter of its age, so a day has about 50 marks.
 */
export function withMark(marks: readonly LogMark[], newest: LogMark): LogMark[] {
  const timeOf = ({ until }: LogMark): number => Date.parse(until);
  const kept: LogMark[] = [];
  for (const [index, mark] of marks.entries()) {
    const [before, after] = [kept.at(-1), marks[index + 1] ?? newest];
    const isSpare = before !== undefined && timeOf(after) - timeOf(before) <= (timeOf(newest) - timeOf(after)) / 4;
    if (!isSpare) kept.push(mark);
  }
  return [...kept, newest];
}

/**
 * Counts the marks, from the oldest on, for which all segments of a member are there and intact.
 * @param segments the names that the target has, in order
 * @param digest returns the SHA-256 of a segment
 */
export async function countIntactMarks(
  marks: readonly LogMark[],
  id: string,
  segments: readonly string[],
  digest: (segment: string) => Promise<string | undefined>,
): Promise<number> {
  let chain = '';
  let last = '';
  for (const [index, { ends }] of marks.entries()) {
    const end = ends[id] ?? { segment: '', chain: '' };
    const added = segments.filter((each) => each > last && each <= end.segment);
    for (const sha256 of await inParallel(added, digest)) chain = extendChain(chain, sha256 ?? '');
    if (chain !== end.chain) return index;
    last = end.segment;
  }
  return marks.length;
}
