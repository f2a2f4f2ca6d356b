import { FramePool } from '@kv/wire';

/** The member encodes its frames into this memory, and the connections give it back when the frames have left. */
export const framePool: FramePool = new FramePool();
