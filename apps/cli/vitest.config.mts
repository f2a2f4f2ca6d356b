import { mergeConfig } from 'vitest/config';
import { base, oneFileAtATime } from '../../vitest.config.base.mts';

/** Node starts with these, and some packages have files for bundlers under `module`, which Node cannot load. */
const conditions = base.ssr?.resolve?.conditions?.filter((condition) => condition !== 'module');

// One file after the other: each starts nodes on ports that it found free.
export default mergeConfig(
  { ...base, ssr: { resolve: { conditions } } },
  { test: { exclude: ['README.md'], ...oneFileAtATime } },
);
