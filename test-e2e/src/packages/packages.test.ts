/**
 * What users install, as they install it: the package `kv`, the client alone, and the libraries, which are
 * type-checked under both kinds of module resolution, imported, and used against a running cluster.
 */
// @module-tag thorough
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { build } from 'vite';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { workspace } from '../bundled-command.ts';
import { type RunningCluster, startCluster } from '../running-cluster.ts';
import { isSoak } from '../soak.ts';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { embeddedJestTest, embeddedNodeTest } from './embedded-tests.ts';
import { engineJestTest } from './engine-test.ts';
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

/** Compiled to CommonJS. The second half mixes the two builds, as a program does whose dependencies differ in format. */
const commonJsProgram = `
import { connect, KvError } from '@kv/client-sdk';

async function main(): Promise<void> {
  await using kv = await connect(process.argv[2] ?? '');
  const { outcome } = await kv.keyspace<number>('default').set('commonjs', 1);
  const esm = await import('@kv/client-sdk');
  const error: unknown = await kv.keyspace('default').get('').catch((thrown: unknown) => thrown);
  console.log(outcome, Object.is(esm.KvError, KvError), error instanceof esm.KvError && error.code);
}
void main();
`;

const jestTest = `
const { connect, KvError } = require('@kv/client-sdk');
const { KeyvKv } = require('@kv/client-sdk/keyv');
const { default: kvDriver } = require('@kv/client-sdk/unstorage');

let kv;
afterAll(() => kv?.close());

test('every entry point works', async () => {
  expect(require('@kv/client-sdk/core').KvError).toBe(KvError);
  kv = await connect(process.env.KV_URL);
  const keyspace = kv.keyspace('default');
  await keyspace.set('jest', { list: [1, 2] });
  expect(await keyspace.get('jest')).toStrictEqual({ list: [1, 2] });
  await keyspace.set(Buffer.from('jest'), Buffer.from([1, 2]));
  expect(await keyspace.get('jest')).toStrictEqual(new Uint8Array([1, 2]));
  await expect(keyspace.get('')).rejects.toThrow(KvError);
  await new KeyvKv(keyspace).set('jest', 'text');
  await kvDriver({ keyspace }).setItem('jest', 'text');
}, 60_000);
`;

const small = ['anti-entropy', 'autoscaler', 'gossip', 'hash-ring', 'lsm-storage', 'quorum', 'resp'];

const smallJestTest = `
test('the small packages load', () => {
  for (const name of ${JSON.stringify(small)}) expect(Object.keys(require('@kv/' + name))).not.toEqual([]);
  expect(require('@kv/hash-ring').tokenOf('{a}:1')).toBe(require('@kv/hash-ring').tokenOf('{a}:2'));
});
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

/** Prints each file of the package that this Node cannot parse, or that imports a package that is not installed. */
const parsingProgram = `
import { readdirSync, readFileSync } from 'node:fs';
import { SourceTextModule } from 'node:vm';

const folder = 'node_modules/kv/dist/';
for (const file of readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.js'))) {
  try {
    const { dependencySpecifiers } = new SourceTextModule(readFileSync(folder + file, 'utf8'));
    for (const name of dependencySpecifiers.filter((each) => !/^(#|@aws-sdk)/.test(each))) import.meta.resolve(name);
  } catch (error) {
    console.log(file, error.message);
  }
}
`;

let folder: TemporaryFolder;
let libraries: string[];
let packed: PackedPackages;
let running: RunningCluster;
/** From git it takes minutes, so it begins before the other tests. */
let installedKv: Promise<string>;

beforeAll(async () => {
  [folder, running] = await Promise.all([makeTemporaryFolder(), startCluster(1)]);
  // These two ship only inside the command.
  libraries = (await readdir(join(workspace, 'packages'))).filter(
    (name) => !['admin-client', 'local-cluster'].includes(name),
  );
  const bundled = ['client-sdk', 'collections', 'embedded'];
  const parentOf = (name: string) =>
    small.includes(name) ? 'dist/small' : bundled.includes(name) ? 'dist' : 'packages';
  const folders = libraries.map((name) => `./${parentOf(name)}/${name}`);
  packed = await PackedPackages.pack(folder.path, folders);
  // From git, npm installs all development tools in a clone, bundles there, and then packs the same tarball.
  installedKv = packed.install('kv', [isSoak ? `git+${pathToFileURL(workspace).href}` : packed.tarballOf('kv')]);
  installedKv.catch(() => undefined);
}, 900_000);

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
    home = await packed.install('libraries', [...packages, '@types/node@20', 'jest@30', 'jest-environment-jsdom@30']);
    const everything = libraries.map((name, index) => `export * as p${index} from '@kv/${name}';`).join('\n');
    await writeFile(join(home, 'src/program.ts'), typedProgram);
    await writeFile(join(home, 'src/commonjs.cts'), commonJsProgram);
    await writeFile(join(home, 'src/everything.ts'), everything);
  }, 900_000);

  async function typeCheck(options: object): Promise<void> {
    const compilerOptions = {
      strict: true,
      skipDefaultLibCheck: true,
      target: 'es2022',
      lib: ['es2023', 'esnext.disposable'],
      types: ['node'],
      ...options,
    };
    await writeFile(join(home, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['src'] }));
    // TypeScript 6 takes ten times as long as TypeScript 7.
    const compiler = join(workspace, 'node_modules', isSoak ? 'typescript' : '@typescript/native', 'bin/tsc');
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
    await typeCheck({ module: 'node16', rootDir: join(home, 'src'), outDir: 'out' });
    await run(process.execPath, ['out/everything.js'], { cwd: home });
    const { stdout } = await run(process.execPath, ['out/program.js', running.connection], { cwd: home });
    expect(stdout.trim()).toBe('applied 36');
    const commonJs = await run(process.execPath, ['out/commonjs.cjs', running.connection], { cwd: home });
    expect(commonJs.stdout.trim()).toBe('applied false KEY_EMPTY');
  });

  it.each(['node', 'jsdom'])('work in Jest with the environment %s', { timeout: 120_000 }, async (environment) => {
    await writeFile(join(home, 'small.test.cjs'), smallJestTest);
    await writeFile(join(home, 'engine.test.cjs'), engineJestTest);
    await writeFile(join(home, 'client.test.cjs'), jestTest);
    await writeFile(join(home, 'embedded.test.cjs'), embeddedJestTest);
    const env = { ...process.env, KV_URL: running.connection };
    const { stderr } = await run(join(home, 'node_modules/.bin/jest'), [`--env=${environment}`], { cwd: home, env });
    expect(stderr).toContain('6 passed');
  });

  it('work in node:test', { timeout: 120_000 }, async () => {
    await writeFile(join(home, 'embedded-check.mjs'), embeddedNodeTest);
    const { stdout } = await run(process.execPath, ['--test', 'embedded-check.mjs'], { cwd: home });
    expect(stdout).toContain('pass 1');
  });
});

it('the installed kv runs the first program of the README as it is printed', { timeout: 900_000 }, async () => {
  const home = await installedKv;
  const [, program = ''] = /^```js\n([\s\S]*?)^```$/m.exec(await readFile(join(workspace, 'README.md'), 'utf8')) ?? [];
  await writeFile(join(home, 'app.mjs'), program);
  const { stdout } = await run(process.execPath, ['app.mjs'], { cwd: home });
  expect(stdout).toBe("{ name: 'Ada', age: 36 }\n");
});

it('the installed kv has no file that fails when a command loads it', { timeout: 900_000 }, async () => {
  const home = await installedKv;
  await writeFile(join(home, 'parse.mjs'), parsingProgram);
  const { stdout } = await run(process.execPath, ['--experimental-vm-modules', 'parse.mjs'], { cwd: home });
  expect(stdout).toBe('');
});

it('the installed kv starts a cluster and has the client', { timeout: 900_000 }, async () => {
  const home = await installedKv;
  await writeFile(join(home, 'application.js'), application('kv'));
  const [port = 0, , , redisPort = 0] = await findFreePorts(6);
  const address = `127.0.0.1:${port}`;
  const command = join(home, 'node_modules/.bin/kv');
  const options = ['--port', String(port), '--redis', String(redisPort)];
  const cluster = spawn(command, ['start', ...options], { cwd: home, env: packed.environment });
  try {
    await untilPrinted(cluster, 'cluster ready');
    const { stdout: members } = await run(command, ['status', address]);
    expect(members.match(/ alive /g)).toHaveLength(3);
    const [, script] = /<script .*src="(.+?)"/.exec(await (await fetch(`http://${address}/ui`)).text()) ?? [];
    expect((await fetch(`http://${address}/ui/${script}`)).headers.get('content-type')).toContain('javascript');
    const { stdout } = await run(process.execPath, ['application.js', `kv://${address}`], { cwd: home });
    expect(stdout.trim()).toBe('applied 36');
    // The bundler does not see the files of the Lua interpreter, so they are copied by name.
    expect(await readText(connect(redisPort, '127.0.0.1').end('EVAL "return 6 * 7" 0\r\n'))).toBe(':42\r\n');
    // Without the flag, Node would load ES modules here too.
    const required =
      "require('kv'); require('kv/collections'); require('kv/embedded'); require('kv/keyv'); require('kv/unstorage')";
    await run(process.execPath, ['--no-experimental-require-module', '--eval', required], { cwd: home });
  } finally {
    cluster.kill('SIGTERM');
    if (cluster.exitCode === null) await new Promise((resolve) => cluster.once('exit', resolve));
  }
  expect(cluster.exitCode).toBe(0);
});

it('the installed kv starts a test cluster, restarts a killed node and cleans up', { timeout: 900_000 }, async () => {
  const home = await installedKv;
  const program = `
    import { createRequire } from 'node:module';
    import { startCluster } from 'kv/testing';

    console.log(await startCluster(3).catch(({ code }) => code));
    const cluster = await createRequire(import.meta.url)('kv/testing').startCluster({ nodes: 1 });
    const node = cluster.node(1);
    for (const step of [node.kill, node.restart, cluster.close]) {
      await step();
      console.log(await fetch('http://' + node.address + '/readyz').then(({ status }) => 'up ' + status, () => 'down'));
    }`;
  await writeFile(join(home, 'test-cluster.mjs'), program);
  const { stdout } = await run(process.execPath, [join(home, 'test-cluster.mjs')], { env: { TMPDIR: home } });
  expect(stdout).toBe('INVALID_OPTION\ndown\nup 200\ndown\n');
  expect((await readdir(home)).filter((name) => name.startsWith('kv-test-'))).toEqual([]);
});
