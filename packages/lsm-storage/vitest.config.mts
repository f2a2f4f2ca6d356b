import { mergeConfig } from 'vitest/config';
import { base } from '../../vitest.config.base.mts';

export default mergeConfig(base, {
  test: {
    include: ['docs/{calls,durability,erasure,backup,integration}.md'],
    setupFiles: ['src/testing/plain-memory.ts'],
  },
});
