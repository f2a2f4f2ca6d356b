import { builtinModules } from 'node:module';
import nx from '@nx/eslint-plugin';
import tseslint from 'typescript-eslint';
import * as jsonParser from 'jsonc-eslint-parser';
import { layers } from './tools/workspace/lint/layers.mjs';
import { onlyImports } from './tools/workspace/lint/only-imports.mjs';

/** The kinds of project that every program may import. */
const libraries = ['layer:core', 'layer:protocol', 'layer:member', 'layer:host', 'layer:client', 'layer:admin'];

/** Each row names a kind of project, and the kinds that it may import. A project without a tag may import nothing. */
const depConstraints = [
  { sourceTag: 'layer:core', onlyDependOnLibsWithTags: [] },
  { sourceTag: 'layer:front', onlyDependOnLibsWithTags: [] },
  { sourceTag: 'layer:protocol', onlyDependOnLibsWithTags: ['pkg:quorum'] },
  { sourceTag: 'layer:client', onlyDependOnLibsWithTags: ['pkg:wire', 'pkg:hash-ring', 'pkg:quorum'] },
  { sourceTag: 'layer:admin', onlyDependOnLibsWithTags: ['pkg:client-sdk'] },
  // Its tests run on the embedded store.
  { sourceTag: 'layer:collections', onlyDependOnLibsWithTags: ['pkg:client-sdk', 'layer:embedded'] },
  { sourceTag: 'layer:member', onlyDependOnLibsWithTags: ['layer:core', 'layer:protocol'] },
  { sourceTag: 'layer:host', onlyDependOnLibsWithTags: ['layer:core', 'layer:member'] },
  { sourceTag: 'layer:embedded', onlyDependOnLibsWithTags: libraries },
  {
    sourceTag: 'layer:simulation',
    onlyDependOnLibsWithTags: ['layer:core', 'layer:protocol', 'layer:member', 'layer:client', 'layer:collections'],
  },
  { sourceTag: 'layer:app', onlyDependOnLibsWithTags: [...libraries, 'layer:front'] },
  { sourceTag: 'layer:command', onlyDependOnLibsWithTags: [...libraries, 'pkg:local-cluster'] },
  {
    sourceTag: 'layer:outside',
    onlyDependOnLibsWithTags: [
      ...libraries,
      'layer:collections',
      'layer:embedded',
      'layer:simulation',
      'layer:outside',
    ],
  },
];

/** @param {string[]} allowed patterns of the imports that the rule does not check */
const boundaries = (...allowed) => ({
  '@nx/enforce-module-boundaries': [
    'error',
    {
      enforceBuildableLibDependency: true,
      banTransitiveDependencies: true,
      // The command and the node find their package.json by this name, in a checkout and in the installed package.
      allow: ['#manifest', ...allowed],
      depConstraints,
    },
  ],
});

/** The layers inside a project, lowest first, as folders below `src`. Imports may only point downwards. */
const layersOf = {
  'apps/node': ['base', 'system', 'config', 'network', 'security', 'bootstrap', 'backups', 'peers', 'fronts'],
  'apps/cli': [
    'terminal',
    'command-line',
    'certificates',
    'admin',
    'data',
    'transfer',
    'top',
    'scaling',
    'kubernetes',
    'backup/targets',
    'backup/copying',
    'backup/following',
    'backup/restoring',
    'commands',
    'sections',
  ],
  'apps/dashboard': ['base', 'api', 'cluster', 'parts', 'views', 'shell'],
  'packages/client-sdk': [
    'core/values',
    'core/telemetry',
    'core/transport',
    'core/routing',
    'core/operations',
    'core/locks',
    'core/api',
    'web',
    'node',
  ],
  'packages/local-cluster': ['cluster', 'try-it', 'commands'],
  'packages/collections': ['base', 'format', 'store', 'records', 'counters', 'queues'],
  'packages/lsm-storage': ['core', 'contract', 'node', 'level'],
  'packages/cluster-node': ['base', 'cluster', 'replica', 'coordinator', 'services', 'node'],
  'packages/gossip': ['messages', 'api', 'detection', 'members', 'node'],
  'packages/hash-ring': ['ring', 'allocation'],
  'packages/quorum': ['base', 'versions', 'operations', 'register', 'siblings', 'driver'],
  'packages/resp': ['protocol', 'store', 'values', 'execution', 'commands', 'scripts', 'session'],
  'packages/simulation': [
    'world',
    'options',
    'history',
    'checkers',
    'cluster',
    'watches',
    'keyspaces',
    'scenario',
    'unattended',
    'shop',
    'overload',
    'recovery',
    'maintenance',
    'restore',
    'erasure',
    'centres',
    'links',
    'latency',
    'timestamps',
    'scaling',
    'years',
    'planted-bugs',
    'cli',
  ],
  'packages/wire': ['bytes', 'layout', 'ids', 'messages', 'records', 'frames', 'connection', 'watch'],
};

/** Every module of Node, those included that are known only by their `node:` name. */
const namesOfNodeModules = [...builtinModules, 'sea', 'sqlite', 'test'];

/** Modules that would bring clock, network or disk into the core: Node's own, with and without the prefix. */
const nodeModules = {
  'no-restricted-imports': [
    'error',
    {
      patterns: [
        {
          regex: `^(node:|(${namesOfNodeModules.join('|')})(/|$))`,
          message: 'The core packages do not import Node modules; take what you need through a port.',
        },
      ],
    },
  ],
};

const corePackages = [
  'hash-ring',
  'gossip',
  'quorum',
  'anti-entropy',
  'autoscaler',
  'lsm-storage',
  'wire',
  'cluster-node',
];
const tests = '**/*.test.{ts,tsx}';
const nodeParts = ['packages/lsm-storage/src/{node,level}/**', 'packages/gossip/src/node/**'];

// ESLint checks imports and sees nothing else. All other rules are in .oxlintrc.json: there they take seconds, here minutes.
export default tseslint.config(
  { ignores: ['**/dist', '**/out-tsc', '**/node_modules', '**/.nx', '**/.data', '**/testdata', '**/vitest.config.*'] },
  {
    files: ['**/*.{ts,tsx}'],
    processor: onlyImports,
    // No rule here looks up global names, so the parser need not declare those of a library for each file.
    languageOptions: { parser: tseslint.parser, parserOptions: { tsconfigRootDir: import.meta.dirname, lib: [] } },
    plugins: { '@nx': nx, kv: { rules: { layers } } },
    rules: boundaries(),
  },
  // Nx refuses every import of an application. These projects use parts of the node.
  {
    files: ['{apps/cli,apps/dashboard,packages/embedded}/**/*.{ts,tsx}'],
    rules: boundaries('^@kv/node(/|$)', '#node-program'),
  },
  // Without layers the rule refuses only circles between folders.
  {
    files: ['{packages,apps}/*/src/**/*.{ts,tsx}'],
    ignores: [tests, '**/testing/**'],
    rules: { 'kv/layers': 'error' },
  },
  ...Object.entries(layersOf).map(([project, order]) => ({
    files: [`${project}/src/**/*.{ts,tsx}`],
    ignores: [tests, '**/testing/**'],
    rules: { 'kv/layers': ['error', order] },
  })),
  {
    files: corePackages.map((name) => `packages/${name}/src/**/*.ts`),
    ignores: [tests, '**/testing/**', ...nodeParts],
    rules: nodeModules,
  },
  {
    files: ['packages/*/package.json', 'apps/*/package.json'],
    languageOptions: { parser: jsonParser },
    plugins: { '@nx': nx },
    rules: {
      '@nx/dependency-checks': [
        'error',
        {
          ignoredFiles: [
            '{projectRoot}/**/*.test.ts',
            '{projectRoot}/vite*.config.mts',
            'apps/dashboard/src/testing/**',
            'apps/node/src/testing/{fake-dns,lua-scripts}.ts',
          ],
          checkVersionMismatches: false,
          ignoredDependencies: [
            // Their binaries are loaded by path, which no bundler follows and this rule does not see.
            'fs-native-extensions',
            // A peer that calls our store. The store imports nothing from it, since its types differ by version.
            'keyv',
          ],
        },
      ],
    },
  },
);
