/** Runs programs in the sandbox, and waits for their effects. */
import { execFile, spawn } from 'node:child_process';
import { openSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';

const limitMs = 300_000;

/** Resolves with the standard output. Rejects with the standard error if the command fails, or takes five minutes. */
export function run(...command: readonly string[]): Promise<string> {
  return runWithin(limitMs, command);
}

/** The same, for a command that installs or builds: it may take 25 minutes. */
export function runLong(...command: readonly string[]): Promise<string> {
  return runWithin(5 * limitMs, command);
}

async function runWithin(timeout: number, [program = '', ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { timeout, maxBuffer: 2 ** 26 })).stdout;
}

/** Starts a program that runs until the sandbox ends, and returns its process id. If it ends earlier, the run fails. */
export function startDaemon(log: string, ...[program = '', ...args]: readonly string[]): number {
  const output = openSync(log, 'a');
  const daemon = spawn(program, args, { stdio: ['ignore', output, output] });
  daemon.on('exit', (code, signal) => {
    throw new Error(`a program of Kubernetes has ended with ${code ?? signal}: see ${log}`);
  });
  return daemon.pid ?? 0;
}

/** Asks once a second, for five minutes at most. A rejection counts as false, and the last one is reported. */
export async function until(what: string, isSo: () => Promise<unknown>): Promise<void> {
  let failure = '';
  for (const deadline = performance.now() + limitMs; performance.now() < deadline; await delay(1000)) {
    try {
      if ((await isSo()) !== false) return;
      failure = '';
    } catch (error) {
      failure = `\n${String(error)}`;
    }
  }
  throw new Error(`this did not happen in time: ${what}${failure}`);
}

/** Writes text, or an object as JSON, which is also YAML. Returns the absolute path. */
export async function write(file: string, content: string | object): Promise<string> {
  await writeFile(file, typeof content === 'string' ? content : JSON.stringify(content));
  return resolve(file);
}
