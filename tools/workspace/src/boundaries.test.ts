// @module-tag thorough
import { readCachedProjectGraph } from '@nx/devkit';
import { beforeAll, describe, expect, it } from 'vitest';
import { lintText, prepareLint } from './lint-text.ts';

beforeAll(prepareLint, 120_000);

async function complaints(path: string, specifier: string): Promise<string[]> {
  const found = await lintText(path, `import * as other from '${specifier}';\nexport const it = other;\n`);
  return found.filter(({ rule }) => rule === '@nx/enforce-module-boundaries').map(({ message }) => message);
}

it('Nx knows the applications, and can serve a node and run the cluster tests', () => {
  const { nodes } = readCachedProjectGraph();
  const apps = Object.values(nodes).filter(({ data }) => data.root.startsWith('apps/'));
  expect(new Set(apps.map(({ type }) => type))).toEqual(new Set(['app']));
  expect(nodes['node']?.data.targets).toHaveProperty('serve.continuous', true);
  expect(nodes['test-e2e']).toMatchObject({ type: 'e2e', data: { targets: { e2e: { dependsOn: ['build'] } } } });
});

describe('who may import whom', () => {
  it.each([
    ['a core package another one', 'packages/quorum/src/index.ts', '@kv/gossip'],
    ['a core package the wire', 'packages/hash-ring/src/index.ts', '@kv/wire'],
    ['a core package the member that composes it', 'packages/gossip/src/index.ts', '@kv/cluster-node'],
    ['the wire the ring', 'packages/wire/src/index.ts', '@kv/hash-ring'],
    ['the member the SDK', 'packages/cluster-node/src/index.ts', '@kv/client-sdk'],
    ['the member the simulation', 'packages/cluster-node/src/index.ts', '@kv/simulation'],
    ['the SDK the member', 'packages/client-sdk/src/index.ts', '@kv/cluster-node'],
    ['the SDK the storage engine', 'packages/client-sdk/src/index.ts', '@kv/lsm-storage'],
    ['the host of a member the SDK', 'packages/member-host/src/index.ts', '@kv/client-sdk'],
    ['the SDK the embedded store', 'packages/client-sdk/src/index.ts', '@kv/embedded'],
    ['a package an app', 'packages/cluster-node/src/index.ts', '@kv/node'],
    ['the simulation an app', 'packages/simulation/src/index.ts', '@kv/node'],
    ['an end-to-end test an app', 'test-e2e/src/index.ts', '@kv/node'],
    ['an app the simulation', 'apps/node/src/index.ts', '@kv/simulation'],
    ['the dashboard the command', 'apps/dashboard/src/index.ts', '@kv/cli/testing'],
    ['the command the simulation', 'apps/cli/src/index.ts', '@kv/simulation'],
    ['an app a tool', 'apps/node/src/index.ts', '@kv/local-cluster'],
    ['a package a tool', 'packages/cluster-node/src/index.ts', '@kv/workspace'],
  ])('not %s', async (_what, path, specifier) => {
    expect(await complaints(path, specifier)).not.toEqual([]);
  });

  it('not a file of another project by its path', async () => {
    expect(await complaints('packages/quorum/src/index.ts', '../../gossip/src/index.ts')).not.toEqual([]);
  });

  it.each([
    ['the wire the versions', 'packages/wire/src/index.ts', '@kv/quorum'],
    ['the member a core package', 'packages/cluster-node/src/index.ts', '@kv/lsm-storage'],
    ['the SDK the ring', 'packages/client-sdk/src/index.ts', '@kv/hash-ring'],
    ['the simulation the member', 'packages/simulation/src/index.ts', '@kv/cluster-node'],
    ['an app the member', 'apps/node/src/index.ts', '@kv/cluster-node'],
    ['the command the node', 'apps/cli/src/index.ts', '@kv/node/formats'],
    ['the embedded store the node', 'packages/embedded/src/index.ts', '@kv/node'],
  ])('but %s', async (_what, path, specifier) => {
    expect(await complaints(path, specifier)).toEqual([]);
  });
});

describe('imports inside a project', () => {
  const layerErrors = async (path: string, text: string) =>
    (await lintText(`packages/cluster-node/src/${path}`, text))
      .filter(({ rule }) => rule === 'kv/layers')
      .map(({ message }) => message);

  it.each([
    "import type { Parts } from '../node/parts.ts';",
    "export * from '../node/parts.ts';",
    "export type { Parts } from '../node/parts.ts';",
    "export const größe = '😀';\nimport '../node/parts.ts';\nexport const last = 1;",
    "await import('../node/parts.ts');",
    "export type Parts = import('../node/parts.ts').Parts;",
  ])('may not point to a higher layer: %s', async (text) => {
    expect(await layerErrors('replica/new.ts', text)).toEqual([expect.stringContaining('replica may not import node')]);
  });

  it('may not close a circle between the folders of one layer', async () => {
    expect(await layerErrors('services/handoff/new.ts', "import type { Purger } from '../purge/purger.ts';")).toEqual([
      'This import closes a circle between folders: services/handoff → services/purge → services/handoff.',
    ]);
  });

  it('may point to a lower layer, and to another folder of the same one', async () => {
    const text = "import '../../base/range.ts';\nimport '../handoff/hint-store.ts';";
    expect(await layerErrors('services/new/new.ts', text)).toEqual([]);
  });
});
