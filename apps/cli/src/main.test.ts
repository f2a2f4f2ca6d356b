import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { programName, runCommand } from './main.ts';
import { commands } from './table.ts';

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8');

it('has every command and option of release 0.2.0', () => {
  const [, section = ''] = /^\[kv\]\n([^[]+)/m.exec(read('../../../tools/workspace/release-0.2.0/names.txt')) ?? [];
  const released = [...section.matchAll(/^kv (.+): (.+)$/gm)];
  expect(released).toHaveLength(16);
  for (const [, name, flags = ''] of released) {
    const options = Object.keys(commands.find((command) => command.name === name)?.options ?? {});
    expect(
      options.map((option) => `--${option}`),
      name,
    ).toEqual(expect.arrayContaining(flags.split(' ')));
  }
});

it.each(commands.filter(({ passesOn }) => passesOn === undefined))('$name: help shows only real options', (command) => {
  const shown = [...command.forms, ...command.examples.map(([words]) => words)].join(' ').match(/(?<=--)[a-z-]+/g);
  expect(Object.keys(command.options)).toEqual(expect.arrayContaining(shown ?? []));
});

it.each([[[]], [['help']], [['-h']], [['backup', '--help']]])('%j lists every command', async (argv) => {
  const help = await runCommand(argv, 'kv');
  for (const { name } of commands) expect(help).toContain(`  kv ${name} `);
});

it.each([[['token']], [['token', '-h']], [['token', 'list', '--help']]])('%j explains the group', async (argv) => {
  expect(await runCommand(argv, 'kv')).toContain('\n  kv token list\n  kv token revoke ID\n');
});

it('prints its version', async () => {
  expect(read('../../../package.json')).toContain(`"version": "${await runCommand(['--version'], 'kv')}"`);
});

it.each([
  [['stop'], 'there is no command "stop"\nusage:'],
  [['start', '5'], 'cannot tell what 5 means here: write kv start --nodes 5'],
  [['start', '--nodes', '0'], '--nodes needs a whole number from 1 to 32, got "0"'],
  [['start', '--port=1e4'], '--port needs a whole number from 1024 to 65503, got "1e4"'],
  [['start', '--autoscale', '6..3'], '--autoscale needs two numbers of nodes from 1 to 32'],
  [['node', '2', '--port', '7500'], "Unknown option '--port': write kv node 2 --data DIR"],
])('refuses %j', async (argv, message) => {
  await expect(runCommand(argv, 'kv')).rejects.toMatchObject({
    exitCode: 1,
    message: expect.stringContaining(message) as unknown,
  });
});

it('keeps the stack of a defect', async () => {
  const defect = new TypeError('a defect');
  const leave = commands.find(({ name }) => name === 'leave')!;
  vi.spyOn(leave, 'load').mockResolvedValue({ run: () => Promise.reject(defect) });
  await expect(runCommand(['leave', 'node-1'], 'kv')).rejects.toBe(defect);
});

it.each([
  ['/home/ada/shop/node_modules/.bin/kv', 'npx kv'],
  ['/usr/local/bin/kv', 'kv'],
  ['/home/ada/.npm/_npx/1a2b/node_modules/.bin/kv', 'kv'],
])('%s is typed as %s', (script, typed) => {
  expect(programName(script)).toBe(typed);
});

it('refuses an old Node with one sentence', () => {
  const pretend = "Object.defineProperty(process.versions, 'node', { value: '20.9.0' }); require('./kv.cjs')";
  const start = () =>
    execFileSync(process.execPath, ['-e', pretend], { cwd: new URL('.', import.meta.url), stdio: 'pipe' });
  expect(start).toThrow('Node 20.9.0 is too old: this needs Node 20.19 or newer.');
});
