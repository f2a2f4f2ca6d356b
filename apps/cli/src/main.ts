/** The commands that set up a cluster of several machines, scale it in Kubernetes, and back it up. */
import { CommandError } from './terminal/command-error.ts';
import { say } from './terminal/say.ts';

interface Command {
  /**
   * @param kv what the user types for this program
   * @returns what to print; undefined: this process has become a node
   */
  run(args: readonly string[], kv: string): Promise<string | undefined>;
}

/** Loaded one by one: what makes certificates is not for a node that joins. */
const commands: Readonly<Record<string, () => Promise<Command>>> = {
  init: () => import('./commands/init.ts'),
  join: () => import('./commands/join.ts'),
  invite: () => import('./commands/invite.ts'),
  certificate: () => import('./commands/certificate.ts'),
  token: () => import('./commands/token.ts'),
  scale: () => import('./commands/scale.ts'),
  backup: () => import('./commands/backup.ts'),
  restore: () => import('./commands/restore.ts'),
};

/** @returns the exit code; undefined: the node in this process sets it */
export async function main(name: string, args: readonly string[], kv: string): Promise<number | undefined> {
  const command = await commands[name]?.();
  if (command === undefined) throw new Error(`there is no command ${name}`);
  const said = await command.run(args, kv).catch(explain);
  if (said === undefined) return undefined;
  say(said);
  return 0;
}

/**
 * Reports an error without its stack, for example if the cluster does not answer or a folder cannot be made: the user needs only the
 * message. A defect in the program keeps its stack.
 */
function explain(error: NodeJS.ErrnoException): never {
  if ([TypeError, RangeError, ReferenceError].some((kind) => error instanceof kind)) throw error;
  // Node gives some errors of connections a code and no message.
  throw new CommandError(error.message || String(error.code), error.code, { cause: error });
}
