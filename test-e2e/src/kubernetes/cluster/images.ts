/**
 * Makes images without Docker and without a registry. They have the user, the variables and the command of a Dockerfile's last stage,
 * but their Node, shell and dependencies are copied from this machine.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, chown, cp, mkdir, readFile, symlink } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { workspace } from '../../bundled-command.ts';
import { readImage } from '../../containers/container.ts';
import { findProgram } from '../sandbox/programs.ts';
import { run, write } from './processes.ts';

export interface ImageSource {
  readonly name: string;
  /** The text of the Dockerfile. */
  readonly dockerfile: string;
  /** The folder of the package `kv`, and the files and folders of it that go into the image. */
  readonly folder: string;
  readonly files: readonly string[];
  /** The script of the command `kv` among these files. */
  readonly command: string;
}

interface Layer {
  readonly file: string;
  readonly digest: string;
}

/** The image of the container that holds the namespaces of a pod. */
export const pauseImage = 'localhost/pause:1';

const folder = resolve('images');
const modules = 'usr/local/lib/node_modules';
const path = 'PATH=/usr/local/bin:/usr/bin';

/** Returns an archive in the format of `docker save`, with these images and {@link pauseImage}. */
export async function makeImages(sources: readonly ImageSource[]): Promise<string> {
  const base = await makeLayer('base', addSystem);
  const manifest = [
    await describe(pauseImage, [base], { Env: [path], User: '65535', Entrypoint: ['sleep', 'infinity'] }),
  ];
  for (const [index, source] of sources.entries()) {
    const { user, folder: home, variables, entrypoint, command } = readImage(source.dockerfile);
    const layer = await makeLayer(`package-${index}`, async (root) => {
      await addPackage(root, source);
      const [uid = 0, gid = 0] = user.split(':').map(Number);
      await mkdir(join(root, home));
      await chown(join(root, home), uid, gid);
    });
    const config = { Env: [path, ...variables], User: user, WorkingDir: home, Entrypoint: entrypoint, Cmd: command };
    manifest.push(await describe(source.name, [base, layer], config));
  }
  await write(join(folder, 'manifest.json'), manifest);
  const files = new Set(['manifest.json', ...manifest.flatMap(({ Config, Layers }) => [Config, ...Layers])]);
  await run('tar', '-cf', `${folder}.tar`, '-C', folder, ...files);
  return `${folder}.tar`;
}

async function makeLayer(name: string, fill: (root: string) => Promise<void>): Promise<Layer> {
  const root = join(folder, name);
  await mkdir(join(root, 'usr/local/bin'), { recursive: true });
  await fill(root);
  await run('tar', '-cf', `${root}.tar`, '--numeric-owner', '--mode=a+rX', '-C', root, '.');
  const hash = createHash('sha256').update(await readFile(`${root}.tar`));
  return { file: `${name}.tar`, digest: `sha256:${hash.digest('hex')}` };
}

/** Writes the configuration of an image, and returns its entry of the manifest. */
async function describe(name: string, layers: readonly Layer[], config: object) {
  const file = `${name.replace(/\W/g, '-')}.json`;
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
  const rootfs = { type: 'layers', diff_ids: layers.map(({ digest }) => digest) };
  await write(join(folder, file), { architecture, os: 'linux', config, rootfs });
  return { RepoTags: [name], Config: file, Layers: layers.map((layer) => layer.file) };
}

/** Adds Node, the programs that the manifests run, the dependencies of `kv`, and the shared libraries of all these. */
async function addSystem(root: string): Promise<void> {
  const copy = (from: string, to: string) => cp(from, join(root, to), { dereference: true });
  const programs = ['sh', 'cp', 'env', 'sleep'].map(findProgram);
  for (const program of programs) await copy(program, join('usr/bin', basename(program)));
  await copy(process.execPath, 'usr/local/bin/node');
  // Prebuilt addons ask for librt, which Node itself may not load.
  const libraries = new Set((await run('ldd', process.execPath, ...programs)).match(/\/\S+(?= \()/g));
  const libc = [...libraries].find((file) => file.endsWith('/libc.so.6')) ?? '';
  for (const file of [...libraries, join(dirname(libc), 'librt.so.1')]) await copy(file, file);
  await mkdir(join(root, 'etc'));
  await write(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n');
  await write(join(root, 'etc/passwd'), 'root:x:0:0::/:/usr/bin/sh\n');
  await write(join(root, 'etc/group'), 'root:x:0:\n');

  const filter = (file: string): boolean => !/\/(obj|obj\.target|deps)$|\.(a|map|ts)$/.test(file);
  for (const dependency of await listDependencies(resolve(workspace))) {
    const target = join(root, modules, relative(join(workspace, 'node_modules'), dependency));
    await cp(dependency, target, { recursive: true, filter, verbatimSymlinks: true });
  }
}

/** Returns the folders of all packages that the package in this folder needs at run time. */
async function listDependencies(home: string, found = new Set<string>()): Promise<Set<string>> {
  const { dependencies = {} } = JSON.parse(await readFile(join(home, 'package.json'), 'utf8')) as {
    dependencies?: object;
  };
  for (const name of Object.keys(dependencies)) {
    let above = home;
    while (above !== '/' && !existsSync(join(above, 'node_modules', name))) above = dirname(above);
    const dependency = join(above, 'node_modules', name);
    if (!found.has(dependency)) await listDependencies(dependency, found.add(dependency));
  }
  return found;
}

async function addPackage(root: string, { folder: from, files, command }: ImageSource): Promise<void> {
  const home = join(modules, 'kv');
  for (const file of files) await cp(join(from, file), join(root, home, file), { recursive: true });
  await chmod(join(root, home, command), 0o755);
  await symlink(join('/', home, command), join(root, 'usr/local/bin/kv'));
}
