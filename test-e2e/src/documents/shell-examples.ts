/**
 * Runs the `console` blocks of a document in a shell. A line that begins with `$ ` is a command, and the lines after it are what it must
 * print. `…` stands for any text within a line.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { kvScript, workspace } from '../bundled-command.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';

/** Defines `kv` as the built command, without the build that `npm run kv` does first. */
const prelude = 'exec 2>&1; kv() { "$NODE" "$KV_SCRIPT" "$@"; }';

/** @returns both output streams @throws Error if the script fails */
export async function runInShell(script: string, cwd: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const env = { ...process.env, ...variables, NODE: process.execPath, KV_SCRIPT: kvScript };
  return (await promisify(execFile)('sh', ['-c', `${prelude}\n${script}`], { cwd, env })).stdout;
}

export async function runConsoleBlock(block: string, cwd: string, variables: NodeJS.ProcessEnv = {}): Promise<void> {
  for (const [, command = '', printed = ''] of block.matchAll(/^\$ (.*)\n((?:(?!\$ ).*\n)*)/gm)) {
    const output = await runInShell(`${command.replaceAll('npm run -s kv --', 'kv')}\nexit 0`, cwd, variables);
    const pattern = printed
      .trimEnd()
      .replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')
      .replaceAll('…', '.*');
    expect(output.trimEnd(), command).toMatch(new RegExp(`^${pattern}$`));
  }
}

export function testShellExamples(document: string): void {
  const blocks = readFileSync(join(workspace, document), 'utf8').matchAll(/^```console\n([\s\S]*?)^```$/gm);
  for (const [index, [, block = '']] of [...blocks].entries()) {
    it(`shell example ${index + 1}`, { timeout: 120_000 }, async () => {
      await using folder = await makeTemporaryFolder();
      await runConsoleBlock(block, folder.path);
    });
  }
}
