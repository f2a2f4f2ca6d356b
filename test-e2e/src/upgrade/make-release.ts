/**
 * Makes the archive of a release that upgrade.test.ts begins with: `node test-e2e/src/upgrade/make-release.ts bd60b80 0.12.0`.
 * Its own packages come from the commit, those of others stay outside.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rolldown } from 'rolldown';

const [, , commit = '', version = ''] = process.argv;
const workspace = join(import.meta.dirname, '../../..');
const source = mkdtempSync(join(tmpdir(), 'kv-release-'));
const archive = join(source, 'source.tar');
execFileSync('git', ['archive', '--output', archive, commit, 'package.json', 'apps', 'packages'], {
  cwd: workspace,
});
execFileSync('tar', ['-xf', archive, '-C', source]);
const links = join(source, 'node_modules/@kv');
mkdirSync(links, { recursive: true });
for (const name of readdirSync(join(source, 'packages')))
  symlinkSync(join(source, 'packages', name), join(links, name));
symlinkSync(join(source, 'apps/node'), join(links, 'node'));

/** A bundled engine looks for the code of its worker threads in its installed package. */
const engine = 'node_modules/@kv/lsm-storage';
const bundle = await rolldown({
  input: {
    node: 'apps/node/src/main.ts',
    [`${engine}/dist/node/job-worker`]: 'packages/lsm-storage/src/node/job-worker.ts',
    client: 'packages/client-sdk/src/node/index.ts',
    setup: 'apps/cli/src/main.ts',
    collections: 'packages/collections/src/index.ts',
    [`${engine}/dist/node/manifest-worker`]: 'packages/lsm-storage/src/node/manifest-worker.ts',
  },
  external: (id) => !/^(@kv\/|@oxc-project\/runtime\/|[./])/.test(id),
  resolve: { conditionNames: ['@kv/source', 'node', 'import', 'default'] },
  platform: 'node',
  cwd: source,
  tsconfig: false,
});
await bundle.write({ dir: join(source, 'dist'), minify: true });
writeFileSync(join(source, 'dist', engine, 'package.json'), JSON.stringify({ version, type: 'module' }));
const imports = { '#manifest': './package.json', '#node-program': './node.js' };
writeFileSync(join(source, 'dist/package.json'), JSON.stringify({ version, type: 'module', imports }));
const made = join(import.meta.dirname, `release-${version}.tar.gz`);
execFileSync('tar', ['-czf', made, '-C', join(source, 'dist'), ...readdirSync(join(source, 'dist'))]);
rmSync(source, { recursive: true });
