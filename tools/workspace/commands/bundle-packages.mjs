/**
 * Bundles what people install, from source, into `dist`: the command `kv` with the program of a node, and the client SDK as a
 * package of its own. Our packages are bundled, those of others stay dependencies.
 */
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readJson, root } from '../places.mjs';

const engine = 'packages/lsm-storage/src/node';
export const clientFolder = 'packages/client-sdk';
/** Folders of its entries, each exported under its name; the first one is the package itself. */
const clientEntries = ['node', 'core', 'node/keyv', 'node/unstorage'];
/** Where its bundled package lies: the one to publish. */
export const bundledClientFolder = './dist/client-sdk';

/** @type {import('rolldown').InputOptions} */
const shared = {
  external: (id) => !/^(@kv\/|[./])/.test(id),
  resolve: { conditionNames: ['@kv/source', 'node', 'import', 'default'] },
  platform: 'node',
  cwd: root,
};

export async function main() {
  await bundlePackages();
  return 0;
}

export async function bundlePackages() {
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  await bundleCommand();
  await bundleClient();
}

async function bundleCommand() {
  const { rolldown } = await import('rolldown');
  const bundle = await rolldown({
    ...shared,
    input: {
      kv: 'tools/workspace/kv.mjs',
      node: 'apps/node/src/main.ts',
      setup: 'apps/cli/src/main.ts',
      way: 'apps/cli/src/admin/endpoint.ts',
      'node/job-worker': `${engine}/job-worker.ts`,
      'node/manifest-worker': `${engine}/manifest-worker.ts`,
    },
  });
  // The storage engine looks for the code of its worker threads beside this module, in a folder of this name.
  const finder = { name: 'node/package-files', test: new RegExp(`/${engine}/package-files`) };
  await bundle.write({
    dir: join(root, 'dist/cli'),
    chunkFileNames: '[name].js',
    codeSplitting: { groups: [finder] },
  });
  copyFileSync(join(root, 'tools/workspace/kv.cjs'), join(root, 'dist/cli/kv.cjs'));
}

/** The package keeps its name and exports, and needs no other of ours. */
async function bundleClient() {
  const [{ rolldown }, { dts }] = await Promise.all([import('rolldown'), import('rolldown-plugin-dts')]);
  const bundle = await rolldown({
    ...shared,
    input: Object.fromEntries(clientEntries.map((entry) => [basename(entry), `${clientFolder}/src/${entry}/index.ts`])),
    plugins: [dts({ oxc: true, sourcemap: false, tsconfig: join(root, clientFolder, 'tsconfig.lib.json') })],
  });
  const target = join(root, bundledClientFolder);
  await bundle.write({ dir: target, entryFileNames: nameByFolder, sourcemap: false });
  // The types use `AsyncDisposable`. Without this line, TypeScript knows it only if the option `lib` names the library.
  for (const name of readdirSync(target).filter((file) => file.endsWith('.d.ts'))) {
    const path = join(target, name);
    writeFileSync(path, `/// <reference lib="esnext.disposable" />\n${readFileSync(path, 'utf8')}`);
  }
  const { files: _files, nx: _nx, ...manifest } = readJson(join(root, clientFolder, 'package.json'));
  const foreign = Object.entries(manifest.dependencies).filter(([name]) => !name.startsWith('@kv/'));
  const dependencies = Object.fromEntries(foreign);
  const exportOf = (/** @type {string} */ name) => ({ types: `./${name}.d.ts`, default: `./${name}.js` });
  const [main, ...others] = clientEntries.map((entry) => basename(entry));
  const exports = {
    './package.json': './package.json',
    '.': exportOf(main),
    ...Object.fromEntries(others.map((name) => [`./${name}`, exportOf(name)])),
  };
  writeFileSync(
    join(target, 'package.json'),
    `${JSON.stringify({ ...manifest, dependencies, exports }, undefined, 2)}\n`,
  );
  copyFileSync(join(root, 'LICENSE'), join(target, 'LICENSE'));
  copyFileSync(join(root, clientFolder, 'README.md'), join(target, 'README.md'));
}

/**
 * All entries are called index.ts, and so are their declarations: each gets the name of its folder.
 *
 * @param {{ name: string, facadeModuleId?: string | null }} chunk
 */
function nameByFolder({ name, facadeModuleId }) {
  const folder = basename(dirname(facadeModuleId ?? name));
  return name.endsWith('.d') ? `${folder}.d.ts` : `${folder}.js`;
}
