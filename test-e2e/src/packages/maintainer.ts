/** Types the commands of a release in a copy of the workspace, and can publish only to one registry on loopback. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { workspace } from '../bundled-command.ts';
import type { LocalRegistry } from './local-registry.ts';

const run = promisify(execFile);
const maxBuffer = 64 * 1024 * 1024;

export class Maintainer {
  readonly clone: string;
  readonly #environment: NodeJS.ProcessEnv;

  private constructor(clone: string, environment: NodeJS.ProcessEnv) {
    this.clone = clone;
    this.#environment = environment;
  }

  /** @param folder becomes the home directory, with a git repository of the workspace's present files in it */
  static async create(folder: string, registry: LocalRegistry): Promise<Maintainer> {
    const home = join(folder, 'maintainer');
    const clone = join(home, 'kv');
    await copySources(clone);
    // Without a token for a registry, npm does not publish to it, whatever a manifest or an option says. So nothing of
    // the user's environment or npm settings gets here, and the only token is this one.
    const settings = [`registry=${registry.url}`, `${registry.url.replace('http:', '')}:_authToken=any`];
    await writeFile(join(home, '.npmrc'), `${settings.join('\n')}\nupdate-notifier=false\n`);
    await writeFile(join(clone, '.npmrc'), 'audit=false\nfund=false\n');
    await writeFile(join(home, '.gitconfig'), '[user]\nname = Ada\nemail = ada@example.com\n');
    const maintainer = new Maintainer(clone, {
      PATH: process.env['PATH'],
      HOME: home,
      npm_config_globalconfig: join(home, 'no-global-settings'),
      NO_COLOR: '1',
      NX_ISOLATE_PLUGINS: 'false',
    });
    await maintainer.run('git init --quiet --initial-branch main && git add . && git commit --quiet --message copy');
    await linkModules(clone);
    return maintainer;
  }

  /** Runs a command that CONTRIBUTING.md has on a line of its own, with more options if any are given. */
  async follow(command: string, ...options: string[]): Promise<void> {
    const lines = (await readFile(join(workspace, 'CONTRIBUTING.md'), 'utf8')).split('\n');
    if (!lines.some((line) => line.trim() === command)) throw new Error(`CONTRIBUTING.md lacks: ${command}`);
    await this.run([command, ...options].join(' '));
  }

  /** @returns the standard output of a shell command in the copy */
  async run(command: string): Promise<string> {
    const options = { cwd: this.clone, env: this.#environment, maxBuffer };
    const { stdout } = await run('sh', ['-c', command], options).catch((error: Error & { stdout: string }) => {
      // Nx reports failures on its standard output.
      throw new Error(`${error.message}\n${error.stdout.slice(-4_000)}`);
    });
    return stdout;
  }
}

async function copySources(target: string): Promise<void> {
  const argv = ['ls-files', '--cached', '--others', '--exclude-standard', '-z'];
  const { stdout } = await run('git', argv, { cwd: workspace, maxBuffer });
  for (const path of stdout.split('\0')) {
    const isNeeded = path !== '' && !path.startsWith('test-e2e/testdata/') && existsSync(join(workspace, path));
    if (isNeeded) await cp(join(workspace, path), join(target, path));
  }
}

/** Stands for `npm ci`. The links to our own packages are relative, so their copies lead into the clone. */
async function linkModules(clone: string): Promise<void> {
  const from = join(workspace, 'node_modules');
  const to = join(clone, 'node_modules');
  await mkdir(to);
  for (const name of await readdir(from)) {
    if (name === '@kv') await cp(join(from, name), join(to, name), { recursive: true, verbatimSymlinks: true });
    else if (name === '.bin' || !name.startsWith('.')) await symlink(join(from, name), join(to, name));
  }
}
