/**
 * What users install, as they install it: the package `kv` from a git URL, the client alone, and the libraries, which are
 * type-checked under both kinds of module resolution, imported, and used against a running cluster.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { build } from 'vite';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { workspace } from '../bundled-command.ts';
import { type RunningCluster, startCluster } from '../running-cluster.ts';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { PackedPackages } from './packed-packages.ts';

const run = promisify(execFile);

const application = (client: string): string => `
import { connect } from '${client}';

const kv = await connect(process.argv[2]);
const users = kv.keyspace('default');
const { outcome } = await users.set('ada', { name: 'Ada', age: 36 });
const { age } = await users.get('ada');
console.log(outcome, age);
await kv.close();
`;

const typedProgram = `
import { connect } from '@kv/client-sdk';

await using kv = await connect(process.argv[2] ?? '');
const users = kv.keyspace<{ name: string; age: number }>('default');
const written = await users.set('packed', { name: 'Ada', age: 36 });
const outcome: 'applied' | 'superseded' = written.outcome;
const entry = await users.getEntry('packed');
const age: number | undefined = entry.found ? entry.value.age : undefined;
console.log(outcome, age);
`;

/** Flushes and compacts, for which the engine needs files that are in no bundle. */
const storingProgram = `
import { openStorage } from '@kv/lsm-storage';

openStorage(process.argv[2]).then(async (storage) => {
  for (const key of ['a', 'b']) {
    await storage.put(Buffer.from(key), Buffer.alloc(1000));
    await storage.flush();
  }
  await storage.compact();
  console.log(storage.stats().runs, 'run');
  await storage.close();
});
`;

let folder: TemporaryFolder;
let libraries: string[];
let packed: PackedPackages;
let running: RunningCluster;
/** Takes longest of all, so it begins before the other tests. */
let installedFromGit: Promise<string>;

beforeAll(async () => {
  [folder, running] = await Promise.all([makeTemporaryFolder(), startCluster()]);
  // @kv/local-cluster ships only inside the command.
  libraries = (await readdir(join(workspace, 'packages'))).filter((name) => name !== 'local-cluster');
  const others = libraries.filter((name) => name !== 'client-sdk').map((name) => `./packages/${name}`);
  packed = await PackedPackages.pack(folder.path, ['./dist/client-sdk', ...others]);
  installedFromGit = packed.install('kv-from-git', [`git+${pathToFileURL(workspace).href}`]);
  installedFromGit.catch(() => undefined);
}, 180_000);

afterAll(async () => {
  await running[Symbol.asyncDispose]();
  await folder[Symbol.asyncDispose]();
});

async function untilPrinted(child: ChildProcess, text: string): Promise<void> {
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (part) => (output += String(part)));
  await vi.waitFor(() => expect(output).toContain(text), { timeout: 120_000, interval: 100 });
}

it('the client is one package without compiled parts', { timeout: 120_000 }, async () => {
  const home = await packed.install('client', [packed.tarballOf('kv-client-sdk')]);
  expect(await readdir(join(home, 'node_modules/@kv'))).toEqual(['client-sdk']);
  const files = await readdir(join(home, 'node_modules'), { recursive: true });
  expect(files.filter((name) => /\.(node|gyp)$/.test(name))).toEqual([]);
  await writeFile(join(home, 'application.js'), application('@kv/client-sdk'));
  const { stdout } = await run(process.execPath, ['application.js', running.connection], { cwd: home });
  expect(stdout.trim()).toBe('applied 36');
});

describe('the libraries', () => {
  let home: string;

  beforeAll(async () => {
    const packages = libraries.map((name) => packed.tarballOf(`kv-${name}`));
    home = await packed.install('libraries', [...packages, '@types/node@20']);
    const everything = libraries.map((name, index) => `export * as p${index} from '@kv/${name}';`).join('\n');
    await writeFile(join(home, 'src/program.ts'), typedProgram);
    await writeFile(join(home, 'src/everything.ts'), everything);
  }, 180_000);

  async function typeCheck(options: object): Promise<void> {
    const compilerOptions = {
      strict: true,
      target: 'es2022',
      lib: ['es2023', 'esnext.disposable'],
      types: ['node'],
      ...options,
    };
    await writeFile(join(home, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['src'] }));
    const compiler = join(workspace, 'node_modules/typescript/bin/tsc');
    await run(process.execPath, [compiler, '-p', home]).catch((error: { stdout?: string }) => {
      throw new Error(error.stdout);
    });
  }

  it.each(['es', 'cjs'] as const)('store data from within a bundle (%s)', { timeout: 120_000 }, async (format) => {
    const entry = join(home, 'src/stores.js');
    await writeFile(entry, storingProgram);
    const output = { format, entryFileNames: `stores.${format === 'es' ? 'mjs' : 'cjs'}` };
    await build({
      ...{ root: home, configFile: false, logLevel: 'error' },
      ssr: { noExternal: ['@kv/lsm-storage'] },
      build: { ssr: entry, outDir: 'bundle', emptyOutDir: false, rolldownOptions: { output } },
    });
    const store = join(home, `store-${format}`);
    const { stdout } = await run(process.execPath, [join('bundle', output.entryFileNames), store], { cwd: home });
    expect(stdout.trim()).toBe('1 run');
  });

  it('type-check for a bundler', { timeout: 120_000 }, async () => {
    await typeCheck({ module: 'esnext', moduleResolution: 'bundler', noEmit: true });
  });

  it('type-check for Node, load, and talk to a cluster', { timeout: 120_000 }, async () => {
    await typeCheck({ module: 'nodenext', rootDir: join(home, 'src'), outDir: 'out' });
    await run(process.execPath, ['out/everything.js'], { cwd: home });
    const { stdout } = await run(process.execPath, ['out/program.js', running.connection], { cwd: home });
    expect(stdout.trim()).toBe('applied 36');
  });
});

it('the package kv from git starts a cluster and has the client', { timeout: 900_000 }, async () => {
  const home = await installedFromGit;
  await writeFile(join(home, 'application.js'), application('kv'));
  const [port = 0] = await findFreePorts(3);
  const address = `127.0.0.1:${port}`;
  const command = join(home, 'node_modules/.bin/kv');
  const cluster = spawn(command, ['start', '--port', String(port)], { cwd: home, env: packed.environment });
  try {
    await untilPrinted(cluster, 'cluster ready');
    const { stdout: members } = await run(command, ['status', address]);
    expect(members.match(/ alive /g)).toHaveLength(3);
    const { stdout } = await run(process.execPath, ['application.js', `kv://${address}`], { cwd: home });
    expect(stdout.trim()).toBe('applied 36');
  } finally {
    cluster.kill('SIGTERM');
    if (cluster.exitCode === null) await new Promise((resolve) => cluster.once('exit', resolve));
  }
  expect(cluster.exitCode).toBe(0);
});
