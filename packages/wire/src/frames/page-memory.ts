/** Lets a node receive the pages of a move in reused memory. */
import type { FramePool } from '../bytes/frame-pool.ts';
import { formatOfType } from '../messages/message.ts';
import type { FrameCutter } from './frame-cutter.ts';

/**
 * Returns a `memoryFor` that takes the frames of `copied-range` from the pool. The receiver gives them back once it has stored them.
 * Other frames must not come from there: their values may be given to the pool while another part of the frame is still in use.
 */
export function pageMemoryFrom(pool: FramePool): NonNullable<FrameCutter['memoryFor']> {
  const { code } = formatOfType('copied-range');
  return (typeCode, size) => (typeCode === code ? pool.take(size) : undefined);
}
