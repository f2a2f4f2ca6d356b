/** The command of deploy/systemd/kv.service, without systemd: a file stands for the journal, and a script for `systemd-notify`. */
// @module-tag thorough
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, open, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { findFreePorts } from '@kv/local-cluster';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { kvScript, runInShell, workspace } from '../bundled-command.ts';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { commandIn } from './unit-file.ts';

let folder: TemporaryFolder;
let service: { readonly process: ChildProcess; readonly ended: Promise<unknown[]> } | undefined;

const path = (name: string): string => join(folder.path, name);
const read = (file: string): string => readFileSync(join(workspace, file), 'utf8');
const journal = (): string => readFileSync(path('journal'), 'utf8');
const isStarted = (): boolean => existsSync(path('notified'));

beforeEach(async () => {
  folder = await makeTemporaryFolder();
  await mkdir(path('bin'));
  await install('kv', `exec "${process.execPath}" "${kvScript}" "$@"`);
  await install('systemd-notify', '[ "$1" = --ready ] && touch "$NOTIFY_SOCKET"');
});

afterEach(async () => {
  service?.process.kill('SIGKILL');
  await service?.ended;
  await folder[Symbol.asyncDispose]();
});

function install(program: string, script: string): Promise<void> {
  return writeFile(path(`bin/${program}`), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** Returns a free address. If it is kept, a server that never answers listens there. */
async function address({ isKept = false } = {}): Promise<string> {
  const [port = 0] = await findFreePorts(1);
  if (isKept) {
    const server = createServer((socket) => socket.on('error', () => undefined)).listen(port, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
  }
  return `127.0.0.1:${port}`;
}

async function invite(commands: string, node = 'node-1'): Promise<void> {
  await runInShell(`${commands} && cp kv-cluster/${node}.invitation invitation`, folder.path);
}

async function start(variables: NodeJS.ProcessEnv = {}): Promise<void> {
  const output = await open(path('journal'), 'a');
  const { dev, ino } = await output.stat({ bigint: true });
  const env = {
    ...{ PATH: `${path('bin')}:/usr/bin:/bin`, CREDENTIALS_DIRECTORY: folder.path },
    ...{ NOTIFY_SOCKET: path('notified'), JOURNAL_STREAM: `${dev}:${ino}`, ...variables },
  };
  const command = `exec ${commandIn(read('deploy/systemd/kv.service'))}`;
  const process = spawn('/bin/sh', ['-c', command], { cwd: folder.path, env, stdio: ['ignore', output.fd, output.fd] });
  service = { process, ended: once(process, 'exit') };
  await output.close();
}

async function expectFailure(reason: RegExp): Promise<void> {
  expect(await service?.ended).toEqual([1, null]);
  expect(
    journal()
      .match(/^<3>.*/gm)
      ?.join('\n'),
  ).toMatch(reason);
  expect(isStarted()).toBe(false);
}

it('a node reports its start when its directory is open', async () => {
  await invite(`kv init ${await address()}`);
  await start();
  await vi.waitUntil(isStarted);
  await expect.poll(journal).toMatch(/^\{.*"event":"started"/m);
  expect(journal()).not.toContain('<3>');
});

it('an initial node reports its start without the others, and its warning has that priority', async () => {
  await invite(`kv init ${await address()} ${await address({ isKept: true })}`);
  await start();
  await vi.waitUntil(isStarted);
  await expect.poll(journal).toMatch(/^<4>\{.*"event":"waiting-for-founders"/m);
});

it('a node that joins reports its start without the cluster', async () => {
  await invite(`kv init ${await address({ isKept: true })} && kv invite --new ${await address()}`, 'node-2');
  await start();
  await vi.waitUntil(isStarted);
});

it('a wrong option fails the start', async () => {
  await invite(`kv init ${await address()}`);
  await start({ KV_MEMORY_BUDGET: '1G' });
  await expectFailure(/--memory-budget .* must be a number/);
});

it('a wrong invitation fails the start', async () => {
  await writeFile(path('invitation'), 'kvi1.broken');
  await start();
  await expectFailure(/invitation/);
});

it('a command that cannot run fails the start', async () => {
  await install('kv', 'exec env missing-node');
  await start();
  await expectFailure(/missing-node/);
});

it.each(['kv', 'kv@', 'kv-backup'])('%s.service waits for a disk at its directory, and leaves it there', (name) => {
  const unit = read(`deploy/systemd/${name}.service`);
  const [, directory = ''] = /^WorkingDirectory=-(.*)$/m.exec(unit) ?? [];
  expect(/^ExecStartPre=(?:.*\\\n)*.*/m.exec(unit)?.[0]).toContain(`RequiresMountsFor=${directory}/`);
  expect(unit).not.toMatch(/^StateDirectory=/m);
});

it("the manual's recipe for traces loads the SDK in any working directory", async () => {
  const sdk = path('traces/node_modules/@opentelemetry/auto-instrumentations-node');
  await mkdir(sdk, { recursive: true });
  await writeFile(join(sdk, 'package.json'), JSON.stringify({ exports: { './register': './load.js' } }));
  await writeFile(join(sdk, 'load.js'), "console.log('loaded');");
  const [recipe = ''] = /^export OTEL_SERVICE_NAME[^`]*/m.exec(read('docs/operations/monitoring.md')) ?? [];
  const script = `${recipe.replace('/opt/kv-traces', path('traces'))}kv --version`;
  expect(await runInShell(script, folder.path)).toMatch(/^loaded\n\d/);
});
