// @module-tag thorough
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { bundlePackages } from '../commands/bundle-packages.mjs';
import { stageTarball } from '../commands/pack-packages.mjs';

const run = promisify(execFile);

/** Unpacks the tarball into a new project, and returns the project's folder. */
async function install(): Promise<string> {
  const project = mkdtempSync(join(tmpdir(), 'kv-gossip-readme-'));
  onTestFinished(() => rmSync(project, { recursive: true }));
  await bundlePackages();
  const argv = ['pack', '--ignore-scripts', '--loglevel=error', stageTarball('gossip', project)];
  const { stdout: tarball } = await run('npm', argv, { cwd: project });
  const target = join(project, 'node_modules/@kv/gossip');
  mkdirSync(target, { recursive: true });
  await run('tar', ['-xzf', tarball.trim(), '--strip-components=1', '-C', target], { cwd: project });
  return project;
}

async function startProcess(project: string, id: string, ...seeds: string[]) {
  const child = spawn(process.execPath, ['member.mjs', id, '0', ...seeds], { cwd: project });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (output += String(part)));
  /** Waits for the lines, in this order. */
  const printed = (...lines: string[]) => expect.poll(() => output).toMatch(new RegExp(lines.join('\n[^]*')));
  await printed(`${id} listens at .+\n`);
  return { child, printed, address: /listens at (.+)/.exec(output)![1]! };
}

it('the first program in the packed README of @kv/gossip notices a death, a return at another port, and a leave', async () => {
  const project = await install();
  const readme = readFileSync(join(project, 'node_modules/@kv/gossip/README.md'), 'utf8');
  const [, program = ''] = /^```[jt]s.*\n([^]*?)^```$/m.exec(readme) ?? [];
  expect(program.trimEnd().split('\n').length).toBeLessThanOrEqual(10);
  writeFileSync(join(project, 'member.mjs'), program);

  const a = await startProcess(project, 'a');
  const [b, c] = await Promise.all([startProcess(project, 'b', a.address), startProcess(project, 'c', a.address)]);
  for (const member of [a, b]) await member.printed(`c is up at ${c.address}`);
  c.child.kill('SIGKILL');
  for (const member of [a, b]) await member.printed('c is down: failed');

  const again = await startProcess(project, 'c', a.address);
  for (const member of [a, b]) await member.printed('c is down: failed', `c is up at ${again.address}`);
  for (const id of ['a', 'b']) await again.printed(`${id} is up`);

  again.child.kill('SIGINT');
  expect(await once(again.child, 'exit')).toEqual([0, null]);
  for (const member of [a, b]) await member.printed('c is down: left');
}, 300_000);
