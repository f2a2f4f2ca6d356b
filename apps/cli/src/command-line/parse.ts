import { parseArgs } from 'node:util';
import { CommandError } from '../terminal/command-error.ts';
import type { Command, Invocation } from './command.ts';

/**
 * Parses the words after the name of a command.
 * @throws CommandError that ends with `usage`
 */
export function parseCommandLine(
  words: readonly string[],
  { options, args: [min, max] }: Command,
  usage: string,
): Pick<Invocation, 'options' | 'args'> {
  let parsed: { readonly values: object; readonly positionals: readonly string[] };
  try {
    parsed = parseArgs({ args: [...words], options, allowPositionals: true });
  } catch (error) {
    // After its first sentence, Node's message gives advice that does not apply here.
    const [reason] = (error as Error).message.split(/\.\s/);
    throw new CommandError(`${reason}: write ${usage}`);
  }
  const { values, positionals: args } = parsed;
  if (args.length < min) throw new CommandError(`something is missing: write ${usage}`);
  if (args.length > max) throw new CommandError(`cannot tell what ${args[max]} means here: write ${usage}`);
  return { options: values, args };
}
