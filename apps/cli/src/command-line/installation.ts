/**
 * Finds the files that lie in different places in a checkout and in the installed package. The field `imports` of the nearest package.json
 * maps their names.
 */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';

const require = createRequire(import.meta.url);

export function readVersion(): string {
  return (require('#manifest') as { readonly version: string }).version;
}

/** The path of the script that runs a node. */
export function nodeProgram(): string {
  return require.resolve('#node-program');
}

/** Runs a node in this process. The node sets the exit code. */
export async function becomeNode(args: readonly string[]): Promise<undefined> {
  const program = nodeProgram();
  process.argv = [process.execPath, program, ...args];
  await import(pathToFileURL(program).href);
  return undefined;
}
