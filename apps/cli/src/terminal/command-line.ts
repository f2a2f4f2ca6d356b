/** Reads what was typed after the name of a command. */
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { CommandError } from './command-error.ts';

type OptionsConfig = NonNullable<ParseArgsConfig['options']>;

export interface Command<Options extends OptionsConfig> {
  /** The whole command in one line, as the user starts it. */
  readonly usage: string;
  readonly options: Options;
  /** How many arguments stand for themselves, at least and at most. */
  readonly arguments: readonly [least: number, most: number];
}

type Parsed<Options extends OptionsConfig> = ReturnType<typeof parseArgs<{ options: Options; allowPositionals: true }>>;

/** @throws CommandError with the right form */
export function readCommandLine<const Options extends OptionsConfig>(
  args: readonly string[],
  { usage, options, arguments: [least, most] }: Command<Options>,
): Parsed<Options> {
  let parsed: Parsed<Options>;
  try {
    parsed = parseArgs({ args: [...args], options, allowPositionals: true });
  } catch (error) {
    // What follows the first sentence is advice for something else.
    const [what] = (error as Error).message.split(/\.\s/);
    throw new CommandError(`${what}: write ${usage}`);
  }
  const { length } = parsed.positionals;
  if (length < least) throw new CommandError(`something is missing: write ${usage}`);
  if (length > most) throw new CommandError(`cannot tell what ${parsed.positionals[most]} means here: write ${usage}`);
  return parsed;
}

/** Sets these variables in a POSIX shell, for all that is started there. */
export function exportCommand(variables: Readonly<Record<string, string>>): string {
  return ['export', ...Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`)].join(' ');
}

/** The text as one word of a POSIX shell. */
export function shellWord(text: string): string {
  return /^[\w./:@%+,-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
