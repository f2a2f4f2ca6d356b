/** Programs that others made: where they are, and processes of them that end with the bench. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { accessSync, closeSync, constants, openSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The account under which a program runs. */
export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** The absolute path of a program that the shell would find. */
export function findProgram(name: string): string | undefined {
  const paths = (process.env['PATH'] ?? '').split(delimiter).map((folder) => join(folder, name));
  return paths.find((path) => {
    try {
      accessSync(path, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/** `3.4.23`, as the program says. */
export function programVersion(program: string): string {
  const said = execFileSync(program, ['--version'], { encoding: 'utf8' });
  return /\d+(\.\d+){1,2}/.exec(said)?.[0] ?? 'unknown';
}

/**
 * Starts a program in the foreground. `setpriv` lets the kernel end it when this process ends, even if nobody can end it
 * any more; where there is none, as on macOS, a bench that is killed by force leaves it running.
 *
 * @param log the file for everything that it prints
 * @param account default: that of this process
 */
export function startProgram(
  name: string,
  argv: readonly string[],
  log: string,
  environment: NodeJS.ProcessEnv = {},
  account?: Account,
): ChildProcess {
  const setpriv = findProgram('setpriv');
  const [command = name, ...rest] = [...(setpriv === undefined ? [] : [setpriv, '--pdeathsig', 'KILL']), name, ...argv];
  const output = openSync(log, 'a');
  try {
    // Without the variable etcd refuses to run on ARM; elsewhere it has no effect.
    const env = { ...process.env, ...environment, ETCD_UNSUPPORTED_ARCH: process.arch };
    return spawn(command, rest, { stdio: ['ignore', output, output], env, ...account });
  } finally {
    closeSync(output);
  }
}
