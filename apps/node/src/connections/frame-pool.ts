import { FramePool } from '@kv/wire';

/**
 * The member encodes its frames into this memory, and the connections give it back when the frames have left. It has room for the pages
 * of some thirty scans at once. The node clears it every few seconds, so that an idle node keeps nothing.
 */
export const framePool: FramePool = new FramePool(64 * 1024 * 1024);
