/** A segment is one of several equal ranges of tokens. Workers use segments to share a scan or a feed. */
import { malformed } from '../bytes/errors.ts';
import { checked, struct } from '../layout/composites.ts';
import type { Layout } from '../layout/layout.ts';
import { u16 } from '../layout/scalars.ts';

/** The keys for which `Math.floor(token * count / 2 ** 32)` is `index`. */
export interface Segment {
  /** The index of the segment, from 0 to `count - 1`. */
  readonly index: number;
  /** The number of all segments, 1 to 1024. */
  readonly count: number;
}

export const maxSegments = 1024;

export function isSegment({ index, count }: Segment): boolean {
  return Number.isInteger(index) && Number.isInteger(count) && index >= 0 && index < count && count <= maxSegments;
}

/** Reads text such as `3/8`. Returns undefined if it names no segment. */
export function parseSegment(text: string): Segment | undefined {
  const [, index, count] = /^(\d+)\/(\d+)$/.exec(text) ?? [];
  const parsed = { index: Number(index), count: Number(count) };
  return isSegment(parsed) ? parsed : undefined;
}

/** Says what {@link parseSegment} accepts. */
export const segmentRule = 'INDEX/COUNT such as 0/8, with a count up to 1024 and an index from 0 to COUNT - 1';

export const segment: Layout<Segment> = checked(struct<Segment>({ index: u16, count: u16 }), (given) => {
  if (!isSegment(given)) throw malformed(`needed a segment, got ${given.index}/${given.count}`);
});
