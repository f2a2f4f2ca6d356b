/** Builds what a release publishes, and writes the tarballs of `kv` and of every library to `dist-packages`. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { build } from '../build.mjs';
import { runChild } from '../children.mjs';
import { npmCommand } from '../install.mjs';
import { shellWord } from '../options.mjs';
import { listProjects, readJson, root } from '../places.mjs';
import { createProgress } from '../progress.mjs';
import { publishedFolder } from './bundle-library.mjs';
import { bundlePackages } from './bundle-packages.mjs';
import { addInstallCommand, writePages } from './packed-pages.mjs';

const scope = '@kv/';

export async function main() {
  const libraries = listProjects().filter(
    ({ folder }) => folder.startsWith('packages/') && !readJson(join(root, folder, 'package.json')).private,
  );
  // A file in dist whose source is gone would be published too, so the build starts from nothing.
  await build(
    libraries.map(({ name }) => name),
    createProgress({ stream: process.stderr, quietMs: 2_000 }),
    { clean: true },
  );
  await bundlePackages();

  const target = join(root, 'dist-packages');
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target);
  const staging = mkdtempSync(join(tmpdir(), 'kv-pack-'));
  try {
    const folders = libraries.map(({ folder }) => stageTarball(basename(folder), staging));
    const [npm, ...argv] = npmCommand();
    argv.push('pack', `--pack-destination=${target}`, '--loglevel=error', '.', ...folders);
    const code = await runChild(npm, argv, { cwd: root, output: 'inherit' });
    if (code === 0) console.log(installCommand(target));
    return code;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/**
 * @param {string} folder of the tarballs
 * @returns {string} the command that installs `kv` in another project
 */
export function installCommand(folder) {
  return `npm install ${shellWord(join(folder, tarballOf(readJson(join(root, 'package.json')))))}`;
}

/**
 * Copies a built library for `npm pack`. In the copy, our other packages are peers: pnpm and Yarn look a dependency up
 * in the registry even if its tarball is installed beside it, and there our names may belong to anybody.
 *
 * @param {string} name of a folder in `packages/`
 * @param {string} parent of the copy
 * @returns {string} the folder of the copy
 */
export function stageTarball(name, parent) {
  const source = join(root, publishedFolder(name));
  const target = join(parent, name);
  const manifest = publishedManifest(name);
  /** @type {string[] | undefined} A bundle has no such list, and has its pages already. */
  const files = manifest.files;
  if (files === undefined) {
    cpSync(source, target, { recursive: true });
  } else {
    const paths = ['LICENSE', ...files.filter((path) => !path.startsWith('!'))];
    for (const path of paths) cpSync(join(source, path), join(target, path), { recursive: true });
    writePages(`packages/${name}`, target);
  }

  for (const peer of dependenciesOfOurs(name)) {
    const range = manifest.dependencies[scope + peer];
    delete manifest.dependencies[scope + peer];
    manifest.peerDependencies = { ...manifest.peerDependencies, [scope + peer]: range };
  }
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
  const tarballs = [name, ...neededWith(name)].map((each) => tarballOf(publishedManifest(each)));
  addInstallCommand(target, tarballs);
  return target;
}

/**
 * @param {string} name
 * @returns {string[]} our libraries that this one needs, directly or through others
 */
export function neededWith(name) {
  const needed = new Set(dependenciesOfOurs(name));
  for (const library of needed) for (const each of dependenciesOfOurs(library)) needed.add(each);
  return [...needed].sort();
}

/** @param {string} name */
function dependenciesOfOurs(name) {
  return Object.keys(publishedManifest(name).dependencies ?? {})
    .filter((dependency) => dependency.startsWith(scope))
    .map((dependency) => dependency.slice(scope.length));
}

/** @param {string} name */
function publishedManifest(name) {
  return readJson(join(root, publishedFolder(name), 'package.json'));
}

/** The name that `npm pack` gives to the file. @param {{ name: string, version: string }} manifest */
function tarballOf({ name, version }) {
  return `${name.replace('@', '').replace('/', '-')}-${version}.tgz`;
}
