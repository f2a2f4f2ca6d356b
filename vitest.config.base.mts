import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defaultClientConditions, defaultServerConditions } from 'vite';
import type { ViteUserConfig } from 'vitest/config';
import { builtCode } from './tools/workspace/src/built-code.ts';
import { readmeTests } from './tools/workspace/src/readme-tests.ts';
import { longestWaitMs } from './tools/workspace/src/longest-wait.ts';

const source = '@kv/source';

const isSoak = process.env['KV_SOAK'] !== undefined;
const isThorough = isSoak || process.env['KV_THOROUGH'] !== undefined;
/** `it.skipIf(false)` overrides `skip`, but not `todo`. The mark `isLeftOut` keeps a test out of the count of skipped tests. */
const leftOut = { skip: true, todo: true, meta: { isLeftOut: true } };

/**
 * Tests import sibling packages from source, except in the mode `built`. A package's README is a test file too. Arrays replace Vite's
 * default conditions, so the defaults are spread. Files run on all processors: Vitest by itself leaves one of two idle. They share
 * their modules, which saves half a second a file; no test here changes a module for the next.
 */
export const base: ViteUserConfig = {
  plugins: [readmeTests(), builtCode()],
  resolve: { conditions: [source, ...defaultClientConditions] },
  ssr: { resolve: { conditions: [source, ...defaultServerConditions] } },
  test: {
    include: ['src/**/*.test.ts', 'README.md'],
    setupFiles: ['seeded-properties', 'equal-bytes', 'long-waits'].map((name) =>
      fileURLToPath(new URL(`./tools/workspace/src/${name}.ts`, import.meta.url)),
    ),
    tags: [
      { name: 'thorough', description: 'a long test, which needs KV_THOROUGH=1', ...(!isThorough && leftOut) },
      { name: 'soak', description: 'a test that CI leaves out, which needs KV_SOAK=1', ...(!isSoak && leftOut) },
    ],
    restoreMocks: true,
    watch: false,
    // Only what hangs takes so long, however busy the machine is.
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: longestWaitMs } },
    maxWorkers: availableParallelism(),
    isolate: false,
    // With cached modules, the tests that replace modules fail from their second run on in the mode `built`.
    fsModuleCache: false,
  },
};

/** Options of Node for tests that make much short-lived garbage and measure no memory. They save about 8 % of the processor time. */
export const fewCollections = ['--min-semi-space-size=32', '--max-semi-space-size=32', '--single-threaded-gc'];

/** Settings for a project whose files must not run in parallel. At the root, Vitest can run such projects only in a group of their own. */
export const oneFileAtATime = { fileParallelism: false, sequence: { groupOrder: 1 } };
