/** What a run has: downloads that outlast it, a folder, the packed package, and a network for its machines. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { bundleCommand, workspace } from '../bundled-command.ts';
import { run } from '../kubernetes/cluster/processes.ts';
import { NetworkHosts } from '../network-hosts/network-hosts.ts';
import { cacheLayer } from './layers.ts';
import { Machine, type MachineOptions } from './machine.ts';

export const addresses: readonly string[] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];

export class Site implements AsyncDisposable {
  readonly downloads: string;
  readonly folder: string;
  /** The machines have it at `/shared`. */
  readonly shared: string;
  readonly #hosts: NetworkHosts;
  readonly #machines: Machine[] = [];

  private constructor(downloads: string, folder: string, hosts: NetworkHosts) {
    this.downloads = downloads;
    this.folder = folder;
    this.shared = join(folder, 'shared');
    this.#hosts = hosts;
  }

  static async open(downloads: string, folder: string): Promise<Site> {
    for (const path of [downloads, join(folder, 'shared')]) await mkdir(path, { recursive: true });
    return new Site(downloads, folder, await NetworkHosts.open(addresses));
  }

  /** Puts the tarball of `kv` into the shared folder. Returns a layer from which npm can install it, and these other packages. */
  async pack(...others: readonly string[]): Promise<string> {
    await bundleCommand();
    const printed = await run(
      'npm',
      'pack',
      workspace,
      '--ignore-scripts',
      '--silent',
      `--pack-destination=${this.shared}`,
    );
    const tarball = join(this.shared, printed.trim().split('\n').at(-1) ?? '');
    return cacheLayer(
      this.downloads,
      'install',
      '--global',
      `--prefix=${join(this.folder, 'global')}`,
      tarball,
      ...others,
    );
  }

  /** Boots a new machine. */
  async boot(options: Pick<MachineOptions, 'address' | 'layers' | 'init'>): Promise<Machine> {
    const folder = join(this.folder, `machine-${this.#machines.length}`);
    const machine = new Machine({ ...options, hosts: this.#hosts, shared: this.shared, folder });
    this.#machines.push(machine);
    await machine.boot();
    return machine;
  }

  async switchOff(): Promise<void> {
    for (const machine of this.#machines) await machine[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.switchOff();
    await this.#hosts[Symbol.asyncDispose]();
  }
}

export function say(what: string): void {
  process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${what}\n`);
}
