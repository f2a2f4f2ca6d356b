/** Starts an npm script: checks the version of Node, runs the command, and prints a refusal as one line. */
import { readFileSync } from 'fs';
import { describeOldNode } from './node-version.mjs';

/**
 * @param {() => Promise<{ main(argv: string[]): Promise<number | undefined> }>} load imports the command; it may use
 *   any syntax that the required Node knows. `main` answers the exit code, or undefined to leave it to others.
 * @returns {Promise<void>}
 */
export async function enter(load) {
  const root = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  const problem = describeOldNode(process.versions.node, root.engines.node);
  if (problem !== undefined) {
    console.error(problem);
    process.exitCode = 1;
    return;
  }
  try {
    const code = await (await load()).main(process.argv.slice(2));
    if (code !== undefined) process.exitCode = code;
  } catch (error) {
    const { exitCode, code, message } = /** @type {{ exitCode?: unknown, code?: string, message?: string }} */ (error);
    const isRefusal = typeof exitCode === 'number';
    if (!isRefusal && !unwritable.includes(String(code))) throw error;
    console.error(isRefusal ? message : `cannot write what this command has to write: ${message}`);
    process.exitCode = isRefusal ? exitCode : 1;
  }
}

/** These errors come from the disk or the rights of the user. They are no defects of the command. */
const unwritable = ['EACCES', 'EPERM', 'EROFS', 'ENOSPC', 'EDQUOT'];
