/**
 * Bundles a library as a package of its own, with ES modules at its top and CommonJS in `cjs/`. Its entry points are the
 * `exports` of its package.json. Our other packages go into the bundle, unless they are bundled libraries too.
 */
import { copyFileSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, posix, win32 } from 'node:path';
import { readJson, root } from '../places.mjs';
import { writePages } from './packed-pages.mjs';
import { isOfHono, writeLicenses } from './bundle-hono.mjs';
import { withArrowFunctions } from './with-arrow-functions.mjs';
import { withoutStraightCodecs } from './without-straight-codecs.mjs';

/**
 * The folders of `packages/` that are published as bundles. To add one, name it here and set the `packageRoot` of its
 * `nx-release-publish` target to `dist/NAME`.
 */
export const bundledLibraries = ['client-sdk', 'collections', 'embedded'];

/**
 * Packages that import none of ours. They are published as bundles too, for their CommonJS, which Jest needs. Other bundles contain them.
 * The `packageRoot` of each is `dist/small/NAME`.
 */
export const smallLibraries = ['anti-entropy', 'autoscaler', 'gossip', 'hash-ring', 'lsm-storage', 'quorum', 'resp'];

/** @param {string} name of a folder in `packages/` */
export const isBundled = (name) => smallLibraries.includes(name) || bundledLibraries.includes(name);

/** @param {string} name of a bundled library @returns {string} the folder that is packed and published */
export const bundleFolder = (name) => (smallLibraries.includes(name) ? `./dist/small/${name}` : `./dist/${name}`);

/**
 * The folder of the ES modules in a bundle. An application that has bundled the engine looks for its workers in `dist/node` of the
 * installed package.
 * @param {string} name
 */
const modulesOf = (name) => (name === 'lsm-storage' ? 'dist' : '.');

const engine = 'packages/lsm-storage/src/node';
/** The code of stores in folders. See `load-installed-folder-host.ts`. */
const folderHost = { 'kv-folder-host': 'packages/embedded/src/folder-host.ts' };
export const engineWorkers = {
  'node/job-worker': `${engine}/job-worker.ts`,
  'node/manifest-worker': `${engine}/manifest-worker.ts`,
};
/**
 * The code that serves the dashboard looks for its files one folder up.
 * @type {import('rolldown').OutputOptions}
 */
const inSubfolder = {
  entryFileNames: ({ name }) => (name === 'index' ? '[name].js' : 'esm/[name].js'),
  chunkFileNames: 'esm/[name].js',
};
/** The thread for Lua scripts. Its file must lie beside the code that starts it. */
export const scriptWorker = { 'script-worker': 'packages/resp/src/scripts/script-worker.ts' };
/** The storage engine looks for the code of its worker threads beside this module, in a folder of this name. */
export const engineFinder = { name: 'node/package-files', test: /lsm-storage[\\/]src[\\/]node[\\/]package-files/ };

/**
 * A bundler cannot see that a client never looks these messages and parts of the topology up, and pages would load them.
 * @type {import('rolldown').Plugin}
 */
const withoutMemberMessages = {
  name: 'without-member-messages',
  load: {
    filter: { id: /wire\/src\/messages\/member-(messages|parts)\.ts$/ },
    handler: () => 'export const memberMessages = {}, memberParts = {}, isForMembers = false;',
  },
};

/**
 * The internal entry of the client sends the pages of a restore. The build for the web has no such entry.
 * @type {import('rolldown').Plugin}
 */
const withPageMessages = {
  name: 'with-page-messages',
  load: {
    filter: { id: /wire\/src\/messages\/member-messages\.ts$/ },
    handler: () => "export { pageMessages as memberMessages } from './restore-page.ts';",
  },
};

/** @type {import('rolldown').Plugin} */
const withInstalledFolderHost = {
  name: 'with-installed-folder-host',
  resolveId: {
    filter: { id: /\/load-folder-host\.ts$/ },
    handler: () => join(root, 'packages/embedded/src/load-installed-folder-host.ts'),
  },
};

/** Jest's environment jsdom lacks these globals. `getBuiltinModule` is no import, so bundlers for browsers pass over it. */
const textCodecs = `const {
  TextEncoder = process.getBuiltinModule('util').TextEncoder,
  TextDecoder = process.getBuiltinModule('util').TextDecoder,
} = globalThis;`;

/** Under jsdom, the global classes are not those of the bytes that Node returns. Members test with `instanceof`. */
const bytesOfNode = `const Uint8Array = Object.getPrototypeOf(require('node:buffer').Buffer);
const ArrayBuffer = new Uint8Array(0).buffer.constructor;`;

/** Libraries also pass through their users' bundlers and into browsers, which may not parse `await using`. */
const widelyParsed = { target: 'es2023' };

/** True for an import of a file, before and after it is resolved, also on Windows. @param {string} id */
export const isPath = (id) => id.startsWith('.') || win32.isAbsolute(id);

/** The helpers of rewritten syntax. Rolldown has their code, and users do not. @param {string} id */
export const isHelper = (id) => id.includes('@oxc-project/runtime');

/** @param {string} name @param {string} dashboard the folder of its built files */
export async function bundleLibrary(name, dashboard) {
  const { bundled, dependencies } = dependenciesOf(name);
  const target = join(root, bundleFolder(name));
  const imported = await writeCode(name, target, bundled);
  if (bundled.has('node')) {
    cpSync(dashboard, join(target, 'ui'), { recursive: true });
    // The bundle has only a part of the node.
    const foreign = Object.entries(manifestOf('node').dependencies).filter(([each]) => !each.startsWith('@kv/'));
    for (const [each] of foreign) if (!imported.has(each)) delete dependencies[each];
  }
  writeManifests(name, target, dependencies);
  copyFileSync(join(root, 'LICENSE'), join(target, 'LICENSE'));
  writePages(`packages/${name}`, target);
  const importsOurs = Object.keys(dependencies).some((each) => each.startsWith('@kv/'));
  if (importsOurs) copyForKv(target, join(root, 'dist/kv', name));
}

/** @param {string} name @param {string} target @param {ReadonlySet<string>} bundled @returns the packages that the code imports */
async function writeCode(name, target, bundled) {
  const [{ rolldown }, { dts }] = await Promise.all([import('rolldown'), import('rolldown-plugin-dts')]);
  const entries = Object.fromEntries(entriesOf(name).map(({ file, source }) => [file, join(root, source)]));
  const hasEngine = bundled.has('lsm-storage');
  const isExternal = (/** @type {string} */ id) =>
    !isPath(id) && !isHelper(id) && !(id.startsWith('@kv/') && bundled.has(id.split('/')[1]));
  /** @type {import('rolldown').InputOptions} */
  const shared = {
    external: isExternal,
    resolve: { conditionNames: ['@kv/source', 'node', 'import', 'default'] },
    platform: 'node',
    cwd: root,
  };

  const build = (/** @type {Record<string, string>} */ more, external = isExternal) =>
    rolldown({
      ...shared,
      external,
      transform: widelyParsed,
      plugins: hasEngine ? [withInstalledFolderHost] : [withPageMessages, withoutMemberMessages],
      input: { ...entries, ...more },
    });
  const withWorkers = { chunkFileNames: '[name].js', codeSplitting: { groups: [engineFinder] } };
  // A store is loaded at each start of a program. Its comments are a quarter of its text, and the types have those that users read.
  const comments = { jsdoc: !bundled.has('cluster-node') };
  const isEngine = name === 'lsm-storage';
  const ofEngine = isEngine ? engineWorkers : { ...folderHost, ...engineWorkers };
  const more = hasEngine ? ofEngine : name === 'resp' ? scriptWorker : {};
  const code = await build(more);
  const { output: written } = await code.write({
    dir: join(target, modulesOf(name)),
    comments,
    ...(hasEngine && withWorkers),
    ...(hasEngine && !isEngine && inSubfolder),
  });
  const withHono = bundled.has('node') ? await build(more, (id) => isExternal(id) && !isOfHono(id)) : code;
  const { output: commonJs } = await withHono.write({
    ...(hasEngine && withWorkers),
    ...{ dir: join(target, 'cjs'), format: 'cjs', exports: 'named', esModule: true },
    comments,
    intro: hasEngine ? `${textCodecs}\n${bytesOfNode}` : textCodecs,
  });
  writeLicenses(
    join(target, 'cjs'),
    commonJs.flatMap((each) => (each.type === 'chunk' ? each.moduleIds : [])),
  );

  const variants = variantsOf(name);
  if (Object.keys(variants).length > 0) {
    const plugins = [withoutMemberMessages, withoutStraightCodecs, withArrowFunctions];
    // Otherwise a spread in a layout that only members use counts as a side effect, and keeps the fields that it copies.
    const treeshake = { propertyReadSideEffects: /** @type {const} */ (false) };
    const optimization = { inlineConst: { mode: /** @type {const} */ ('all'), pass: 3 } };
    const forWeb = await rolldown({
      ...shared,
      transform: widelyParsed,
      plugins,
      treeshake,
      optimization,
      input: variants,
    });
    // A minifier finds more in a second pass, so this one saves a page 1 % of its download. Names and lines stay readable.
    const minify = { compress: widelyParsed, mangle: false, codegen: { removeWhitespace: false } };
    await forWeb.write({ dir: target, minify });
  }

  const tsconfig = join(root, 'packages', name, 'tsconfig.lib.json');
  const plugins = [dts({ generator: 'oxc', dtsOnly: true, sourcemap: false, tsconfig })];
  const types = await rolldown({ ...shared, input: entries, plugins });
  const { output } = await types.generate({
    entryFileNames: (chunk) =>
      `${fileOf(chunk.facadeModuleId ?? chunk.name)}${chunk.name.endsWith('.d') ? '.d.ts' : '.js'}`,
  });
  for (const chunk of output) {
    if (chunk.type !== 'chunk' || !chunk.fileName.endsWith('.d.ts')) continue;
    // The types use `AsyncDisposable`. Without this line, TypeScript knows it only if the option `lib` names the library.
    const text = `/// <reference lib="esnext.disposable" />\n${withoutPrivateMarks(name, chunk.code)}`;
    for (const folder of [modulesOf(name), 'cjs']) writeFileSync(join(target, folder, chunk.fileName), text);
  }
  const specifiers = written.flatMap((each) =>
    each.type === 'chunk' ? [...each.imports, ...each.dynamicImports] : [],
  );
  return new Set(specifiers.map((each) => /^(@[^/]+\/)?[^/]+/.exec(each)?.[0]));
}

/**
 * TypeScript compares a class that has `#private` by its declaration. But `kv` has a copy of each bundled library, in two
 * formats, and the objects of one copy must fit the types of the others.
 *
 * @param {string} name @param {string} types
 */
function withoutPrivateMarks(name, types) {
  return bundledLibraries.includes(name) ? types.replace(/^\s*#private;\n/gm, '') : types;
}

/** @param {string} name @param {string} target @param {Record<string, string>} dependencies */
function writeManifests(name, target, dependencies) {
  const { nx: _nx, ...manifest } = manifestOf(name);
  const entries = entriesOf(name);
  const formatOf = (/** @type {string} */ path, /** @type {Entry['runtimes']} */ runtimes = []) => ({
    types: `${path}.d.ts`,
    ...Object.fromEntries(runtimes.map(({ condition, source }) => [condition, `./${fileOf(source)}.js`])),
    default: `${path}.js`,
  });
  const moduleOf = (/** @type {string} */ file) => `./${posix.join(modulesOf(name), file)}`;
  const exports = Object.fromEntries(
    entries.map(({ subpath, file, runtimes }) => [
      subpath,
      // Jest sets the condition `browser` for tests that run in Node. They use `require`, which has no variants.
      {
        // Node can require an ES module, so a program that mixes both formats gets one copy.
        ...(smallLibraries.includes(name) && { 'module-sync': formatOf(moduleOf(file)) }),
        require: formatOf(`./cjs/${file}`),
        default: formatOf(moduleOf(file), runtimes),
      },
    ]),
  );
  writeJson(join(target, 'package.json'), {
    ...manifest,
    dependencies,
    exports: { './package.json': './package.json', ...exports },
  });
  writeJson(join(target, 'cjs/package.json'), { type: 'commonjs', sideEffects: manifest.sideEffects });
}

/**
 * The package `kv` contains all bundled libraries, and installs none. So it gets a copy of a library that imports another one,
 * with relative paths in those imports: `kv` and its subpaths then share one set of classes and types, and one dashboard.
 *
 * @param {string} from @param {string} to
 */
function copyForKv(from, to) {
  const files = readdirSync(from, { recursive: true, encoding: 'utf8' }).map((file) => file.replaceAll('\\', '/'));
  for (const file of files.filter((each) => /^(?!ui\/).*\.(js|ts)$|^cjs\/(package\.json|LICENSES\.md)$/.test(each))) {
    const up = '../'.repeat(file.split('/').length - 1);
    let text = readFileSync(join(from, file), 'utf8').replace('"../ui"', `"${up}../../ui"`);
    for (const library of bundledLibraries) {
      const folder = posix.join('../..', library, file.startsWith('cjs/') ? 'cjs' : '.');
      for (const entry of entriesOf(library)) {
        const specifier = new RegExp(
          `(?<=from |import |import\\(|require\\()"${posix.join('@kv', library, entry.subpath)}"`,
          'g',
        );
        text = text.replace(specifier, `"${up}${folder}/${entry.file}.js"`);
      }
    }
    mkdirSync(dirname(join(to, file)), { recursive: true });
    writeFileSync(join(to, file), text);
  }
}

/**
 * @param {string} name
 * @returns the folders of the packages that go into the bundle, and the dependencies that are left
 */
function dependenciesOf(name) {
  const bundled = new Set([name]);
  /** @type {Record<string, string>} */
  const dependencies = {};
  for (const folder of bundled) {
    for (const [dependency, range] of Object.entries(manifestOf(folder).dependencies ?? {})) {
      const [scope, ours] = dependency.split('/');
      if (scope === '@kv' && !bundledLibraries.includes(ours)) bundled.add(ours);
      else dependencies[dependency] = range;
    }
  }
  return { bundled, dependencies };
}

/**
 * An entry point. `runtimes` are its conditions that name a runtime, such as `browser`, in their order.
 * @typedef {{ subpath: string, source: string, file: string, runtimes: { condition: string, source: string }[] }} Entry
 */

/** @param {string} name @returns {Entry[]} the main entry point first */
function entriesOf(name) {
  const sourceOf = (/** @type {string} */ path) =>
    posix.join('packages', name, path.replace(/^\.\/dist\/(.*)\.js$/, 'src/$1.ts'));
  return Object.entries(manifestOf(name).exports).flatMap(([subpath, conditions]) => {
    const source = conditions['@kv/source'];
    if (source === undefined) return [];
    const runtimes = Object.entries(conditions)
      .filter(([condition]) => !['@kv/source', 'types', 'import', 'default'].includes(condition))
      .map(([condition, path]) => ({ condition, source: sourceOf(path) }));
    return [{ subpath, source: sourceOf(source), file: fileOf(source), runtimes }];
  });
}

/** @param {string} name @returns the sources for particular runtimes, by their names in the bundle. They have no types of their own. */
function variantsOf(name) {
  return Object.fromEntries(
    entriesOf(name).flatMap(({ source: usual, runtimes }) =>
      // The condition `node` names the usual source. Its bundle must not be replaced by one that is trimmed for the web.
      runtimes.filter(({ source }) => source !== usual).map(({ source }) => [fileOf(source), source]),
    ),
  );
}

/** The name of an entry point in the bundle: `src/core/index.ts` becomes `core`. @param {string} source */
function fileOf(source) {
  const [file, folder] = [basename(source).split('.')[0], basename(dirname(source))];
  return file === 'index' && folder !== 'src' ? folder : file;
}

/** @param {string} name of a package or an app */
function manifestOf(name) {
  const ofPackage = join(root, 'packages', name, 'package.json');
  return readJson(existsSync(ofPackage) ? ofPackage : join(root, 'apps', name, 'package.json'));
}

/** @param {string} path @param {object} value */
function writeJson(path, value) {
  writeFileSync(path, `${JSON.stringify(value, undefined, 2)}\n`);
}
