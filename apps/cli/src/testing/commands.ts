/** Runs commands in the test's process, through the table and its parser. Each function returns the text that the command would print. */
import { runCommand } from '../main.ts';

function command(name: string): (args: readonly string[]) => Promise<string> {
  return async (args) => String(await runCommand([name, ...args], 'kv'));
}

export const backup = command('backup');
export const certificate = command('certificate');
export const init = command('init');
export const invite = command('invite');
export const join = command('join');
export const restore = command('restore');
export const scale = command('scale');
export const token = command('token');
