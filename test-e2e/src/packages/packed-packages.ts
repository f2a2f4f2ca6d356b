/** Packs packages of the workspace as a release does, and installs them as users do. */
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { chmod, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { workspace } from '../bundled-command.ts';

const run = promisify(execFile);

export const pnpm = 'pnpm@12.31.0';

export class PackedPackages {
  /** For npm: without the settings of the npm that runs these tests. */
  readonly environment: NodeJS.ProcessEnv;
  readonly #folder: string;
  readonly #tarballs: string;
  #registry: string | undefined;

  private constructor(folder: string, environment: NodeJS.ProcessEnv, tarballs: string) {
    this.#folder = folder;
    this.environment = environment;
    this.#tarballs = tarballs;
  }

  /**
   * @param folder for all that is installed
   * @param tarballs the folder that has them, or will have them when they are needed
   */
  static async at(folder: string, tarballs: string): Promise<PackedPackages> {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('npm_'));
    const environment = { ...Object.fromEntries(inherited), ...(await offerPrebuild(join(folder, 'prebuilds'))) };
    return new PackedPackages(folder, environment, tarballs);
  }

  /**
   * @param folder for all that is packed and installed
   * @param others folders of packages beside `kv`, such as `./dist/client-sdk`. When `kv` is packed, the client is bundled.
   */
  static async pack(folder: string, others: readonly string[] = []): Promise<PackedPackages> {
    const target = join(folder, 'tarballs');
    await mkdir(target);
    const packed = await PackedPackages.at(folder, target);
    const argv = ['pack', `--pack-destination=${target}`];
    await run('npm', argv, { cwd: workspace, env: packed.environment });
    if (others.length > 0) await run('npm', [...argv, ...others], { cwd: workspace, env: packed.environment });
    return packed;
  }

  /** Later projects ask this registry for the scopes `@kv` and `@acme`, and the user's registry for other packages. */
  useRegistry(url: string): void {
    this.#registry = url;
  }

  tarballOf(name: string): string {
    const found = readdirSync(this.#tarballs).find((file) => new RegExp(`^${name}-\\d`).test(file));
    if (found === undefined) throw new Error(`npm packed no ${name}`);
    return join(this.#tarballs, found);
  }

  /** Makes an empty project with these packages. @param variables more of the environment of npm @returns its folder */
  async install(name: string, packages: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<string> {
    const home = await this.#makeProject(name);
    const argv = ['install', '--prefer-offline', '--allow-git=all', ...packages];
    await run('npm', argv, { cwd: home, env: { ...this.environment, ...variables } });
    return home;
  }

  /** Like {@link install}, with the settings of the manual. @param tools a project that has {@link pnpm} installed */
  async installWithPnpm(name: string, packages: readonly string[], tools: string): Promise<string> {
    const home = await this.#makeProject(name);
    const page = await readFile(join(workspace, 'docs/install.md'), 'utf8');
    const [, settings = ''] = /^```yaml\n([\s\S]*?)^```$/m.exec(page) ?? [];
    await writeFile(join(home, 'pnpm-workspace.yaml'), settings);
    // A shared cache would hide requests from the registry's log.
    const folders = [`--store-dir=${join(tools, 'pnpm-store')}`, `--cache-dir=${home}-cache`];
    const options = { cwd: home, env: this.environment };
    await run(join(tools, 'node_modules/.bin/pnpm'), ['add', ...folders, ...packages], options).catch(
      (error: Error & { stdout: string }) => {
        throw new Error(`${error.message}\n${error.stdout}`);
      },
    );
    return home;
  }

  async #makeProject(name: string): Promise<string> {
    const home = join(this.#folder, name);
    await mkdir(join(home, 'src'), { recursive: true });
    // npm 12 needs to be told that it may run install scripts, and install from git.
    const allowScripts = { 'zstd-napi': true };
    await writeFile(join(home, 'package.json'), JSON.stringify({ private: true, type: 'module', allowScripts }));
    const settings = ['audit=false', 'update-notifier=false'];
    if (this.#registry !== undefined)
      settings.push(`@kv:registry=${this.#registry}`, `@acme:registry=${this.#registry}`);
    await writeFile(join(home, '.npmrc'), `${settings.join('\n')}\n`);
    return home;
  }

  /** Like {@link install} of `kv`, without the time that npm takes: its dependencies are links into the workspace. */
  async unpack(name: string): Promise<string> {
    const modules = join(this.#folder, name, 'node_modules');
    await mkdir(join(modules, 'kv'), { recursive: true });
    await run('tar', ['-xzf', this.tarballOf('kv'), '--strip-components=1', '-C', join(modules, 'kv')]);
    const manifest = await readFile(join(modules, 'kv/package.json'), 'utf8');
    const { bin, dependencies } = JSON.parse(manifest) as { bin: { kv: string }; dependencies: object };
    const links = [
      { path: '.bin/kv', target: join('../kv', bin.kv) },
      ...Object.keys(dependencies).map((path) => ({ path, target: join(workspace, 'node_modules', path) })),
    ];
    for (const { path, target } of links) {
      await mkdir(dirname(join(modules, path)), { recursive: true });
      await symlink(target, join(modules, path));
    }
    await chmod(join(modules, '.bin/kv'), 0o755);
    return dirname(modules);
  }
}

/** Users get the compiled part of zstd-napi as a download. Here the workspace's stands for it, under the name that its installer looks for. */
async function offerPrebuild(target: string): Promise<NodeJS.ProcessEnv> {
  await mkdir(target);
  const home = join(workspace, 'node_modules/zstd-napi');
  const { version } = JSON.parse(await readFile(join(home, 'package.json'), 'utf8')) as { version: string };
  const archive = `zstd-napi-v${version}-napi-v8-${process.platform}-${process.arch}.tar.gz`;
  // Nothing else that the compiler left there: the installer loads the last module of the archive, and compiles if that fails.
  await run('tar', ['-czf', join(target, archive), '-C', home, 'build/Release/binding.node']);
  return { npm_config_zstd_napi_local_prebuilds: target };
}
