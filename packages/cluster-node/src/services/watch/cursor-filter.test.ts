import type { Changes, Segment } from '@kv/wire';
import { encodeChangesCursor } from '@kv/wire/internal';
import { expect, it } from 'vitest';
import { filterOf, readCursor } from './cursor-filter.ts';

const feedOf = (segment: Segment | undefined, prefix = 'p') =>
  ({ prefix: Buffer.from(prefix), options: { segment } }) as unknown as Changes;
const cursorOf = (segment: Segment | undefined, more = {}) =>
  encodeChangesCursor({ keyspaceId: 1, since: 1, epoch: 1, positions: [], filter: filterOf(feedOf(segment)), ...more });
const segments = [1, 2, 3, 4, 6, 7].flatMap((count) => Array.from({ length: count }, (_, index) => ({ index, count })));

it('a cursor is valid for exactly the segments inside its own', () => {
  for (const own of [undefined, ...segments]) {
    for (const asked of [undefined, ...segments]) {
      const [outer, inner] = [own ?? { index: 0, count: 1 }, asked ?? { index: 0, count: 1 }];
      const isInside =
        inner.index / inner.count >= outer.index / outer.count &&
        (inner.index + 1) / inner.count <= (outer.index + 1) / outer.count;
      const read = () => readCursor(cursorOf(own), feedOf(asked)).filter;
      if (isInside) expect(read()).toBe(filterOf(feedOf(asked)));
      else expect(read).toThrow('another prefix or segment');
    }
  }
});

it('a cursor is valid for no segment of another prefix', () => {
  expect(() => readCursor(cursorOf(undefined), feedOf({ index: 0, count: 2 }, 'pq'))).toThrow('another prefix');
});

it('an unfinished listing begins again in a smaller segment', () => {
  const cursor = cursorOf(undefined, { listing: Uint8Array.of(1) });
  expect(readCursor(cursor, feedOf(undefined)).listing).toHaveLength(1);
  expect(readCursor(cursor, feedOf({ index: 1, count: 2 })).listing).toHaveLength(0);
});
