import { mergeConfig } from 'vitest/config';
import { base } from '../../vitest.config.base.mts';

/** Files in `testing` are named like tests because only tests may use fast-check, but they contain no tests. */
export default mergeConfig(base, { test: { exclude: ['src/testing/**'] } });
