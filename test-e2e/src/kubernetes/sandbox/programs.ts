/** The programs of Kubernetes. They are only unpacked into a folder, because an installation could start daemons. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

const fromDebian = ['containerd', 'runc', 'containernetworking-plugins'];
/** From 1.35 on, the kubelet refuses cgroups v1 by default. */
const fromConda = ['kubernetes-server=1.34', 'kubernetes-node=1.34', 'kubernetes-client=1.34', 'etcd', 'coredns'];

/** Downloads the programs unless the folder has them. Returns a `PATH` with them, Node and the system's programs. */
export async function installPrograms(folder: string, say: (what: string) => void): Promise<string> {
  const [debian, conda, stamp] = [resolve(folder, 'debian'), resolve(folder, 'conda'), resolve(folder, 'installed')];
  const wanted = [...fromDebian, ...fromConda].join(' ');
  if (!existsSync(stamp) || (await readFile(stamp, 'utf8')) !== wanted) {
    say(`downloading into ${folder}: ${wanted}`);
    await mkdir(debian, { recursive: true });
    const unpack = 'apt-get download "$@"; for file in *.deb; do dpkg --extract "$file" .; rm "$file"; done';
    await run('sh', ['-ec', unpack, 'sh', ...fromDebian], { cwd: debian });
    await run('micromamba', [
      'create',
      '--yes',
      '--quiet',
      '--prefix',
      conda,
      '--channel',
      'conda-forge',
      ...fromConda,
    ]);
    await writeFile(stamp, wanted);
  }
  const unpacked = ['usr/bin', 'usr/sbin', 'usr/lib/cni'].map((part) => join(debian, part));
  return [join(conda, 'bin'), ...unpacked, dirname(process.execPath), '/usr/sbin:/usr/bin:/sbin:/bin'].join(':');
}

/** Returns the file of a program on the `PATH`. */
export function findProgram(name: string): string {
  const files = (process.env['PATH'] ?? '').split(':').map((folder) => join(folder, name));
  const found = files.find((file) => existsSync(file));
  if (found === undefined) throw new Error(`the program ${name} is missing`);
  return found;
}
