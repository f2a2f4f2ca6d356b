/** The read-only folders of which machines and images are made. Machines have no network, so everything is downloaded here. */
import { existsSync } from 'node:fs';
import { cp, mkdir, readFile, realpath, rename, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { workspace } from '../bundled-command.ts';
import { run, runLong, write } from '../kubernetes/cluster/processes.ts';
import { findProgram } from '../kubernetes/sandbox/programs.ts';

const debianPackages = {
  server: 'systemd,systemd-sysv,dbus,sudo,libatomic1',
  engine: 'docker.io,docker-cli,docker-buildx,docker-compose,iptables,mount,curl,sudo',
} as const;

const npmCache = 'var/cache/npm';

/** Installs Debian into `downloads`, unless it is there. */
export async function debianLayer(
  downloads: string,
  role: keyof typeof debianPackages,
  suite: string,
): Promise<string> {
  const layer = join(downloads, `${role}-${suite}`);
  if (existsSync(layer)) return layer;
  await rm(`${layer}.new`, { recursive: true, force: true });
  const options = ['--quiet', '--variant=apt', '--dpkgopt=force-unsafe-io', `--include=${debianPackages[role]}`];
  // Its mounts end with it, and no package can start a daemon that outlives it.
  await runLong(
    'unshare',
    '--mount',
    '--pid',
    '--fork',
    '--mount-proc',
    'mmdebstrap',
    ...options,
    suite,
    `${layer}.new`,
  );
  await rename(`${layer}.new`, layer);
  return layer;
}

/**
 * Makes a layer with this process's Node and its npm. That npm installs from the cache of {@link cacheLayer}, and takes the native modules
 * of the workspace as prebuilt binaries.
 */
export async function nodeLayer(layer: string): Promise<string> {
  const npm = join(layer, 'usr/local/lib/node_modules/npm');
  await cp(process.execPath, join(layer, 'usr/local/bin/node'));
  await cp(join(dirname(await realpath(findProgram('npm'))), '..'), npm, { recursive: true, verbatimSymlinks: true });
  await symlink('../lib/node_modules/npm/bin/npm-cli.js', join(layer, 'usr/local/bin/npm'));
  await write(join(npm, 'npmrc'), `offline=true\ncache=/${npmCache}\naudit=false\nupdate-notifier=false\n`);

  for (const folder of ['etc', 'opt']) await mkdir(join(layer, folder));
  await write(join(layer, 'etc/prebuild-installrc'), { download: '{name}.tar.gz', 'local-prebuilds': '/opt' });
  const zstd = join(workspace, 'node_modules/zstd-napi');
  await run('tar', '-czf', join(layer, 'opt/zstd-napi.tar.gz'), '-C', zstd, 'build/Release/binding.node');
  return layer;
}

/** Runs npm on this machine, and returns a layer with all that it has downloaded. */
export async function cacheLayer(downloads: string, ...args: readonly string[]): Promise<string> {
  const layer = join(downloads, 'npm');
  await runLong('npm', ...args, '--ignore-scripts', '--no-audit', `--cache=${join(layer, npmCache)}`);
  return layer;
}

/** Adds what `npm ci` needs in this folder to the layer of {@link cacheLayer}. That takes minutes, so it is done once for each lock file. */
export async function cacheLockFile(downloads: string, folder: string): Promise<void> {
  const [wanted, cached] = [
    await readFile(join(folder, 'package-lock.json'), 'utf8'),
    join(downloads, 'package-lock.json'),
  ];
  if (existsSync(cached) && (await readFile(cached, 'utf8')) === wanted) return;
  await cacheLayer(downloads, 'ci', `--prefix=${folder}`);
  await write(cached, wanted);
}

/** Writes one archive with the files of all layers, of which the first is on top. */
export async function archiveLayers(layers: readonly string[], file: string): Promise<void> {
  const script = 'mount -t overlay -o "lowerdir=$1" layers /mnt; tar -cf "$2" --numeric-owner -C /mnt .';
  await runLong('unshare', '--mount', 'sh', '-ec', script, 'sh', layers.join(':'), file);
}
