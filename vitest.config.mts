import { defineConfig } from 'vitest/config';

/** Lets editors, and `npx vitest` at the root, find the tests of all projects. The settings are in each project's own file. */
export default defineConfig({
  test: {
    projects: ['{packages,apps,tools}/*/vitest.config.mts', '{examples,test-e2e}/vitest.config.mts'],
    watch: false,
  },
});
