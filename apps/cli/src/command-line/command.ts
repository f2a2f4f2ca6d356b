/** The types of an entry in the table of commands, and of the file that implements it. */
import type { parseArgs, ParseArgsConfig } from 'node:util';

type OptionsConfig = NonNullable<ParseArgsConfig['options']>;
type ValuesOf<Config extends OptionsConfig> = ReturnType<typeof parseArgs<{ options: Config }>>['values'];

/** A parsed command line. */
export interface Invocation<Options = object> {
  readonly options: Options;
  /** The positional arguments. Their number is within the command's bounds. */
  readonly args: readonly string[];
  /** The name of this program in hints: `kv` or `npx kv`. */
  readonly kv: string;
  /** The correct form of the command, for error messages. */
  readonly usage: string;
  /** True if `args` holds the unparsed words, see {@link Command.passesOn}. */
  readonly isPassedOn: boolean;
}

/** Text to print before exit code 0; or an exit code; or undefined if this process has become a node. */
export type Outcome = string | number | undefined;

export interface Command<Config extends OptionsConfig = OptionsConfig, Options = object> {
  /** One word, or the name of a group and one word: `token create`. */
  readonly name: string;
  /** `kv --help` puts an empty line between sections. */
  readonly section: string;
  /** Lines for `kv --help`: the words after the name, and their effect. */
  readonly examples: readonly (readonly [words: string, effect: string])[];
  /** The forms that error messages suggest: the words after the name. */
  readonly forms: readonly string[];
  readonly options: Config;
  /** The number of positional arguments. */
  readonly args: readonly [min: number, max: number];
  /** Returns true for a command line that another program parses. `run` then gets all words as `args`. */
  readonly passesOn?: (words: readonly string[]) => boolean;
  /** Leaves the arguments visible in the list of processes. By default the process hides them. */
  readonly showsArguments?: boolean;
  /** Imports the implementation, so that a command loads only the libraries that it uses. */
  readonly load: () => Promise<{ readonly run: (invocation: Invocation<Options>) => Promise<Outcome> }>;
}

/** Makes the compiler check that `run` accepts the values that the entry's options produce. */
export function define<const Config extends OptionsConfig>(command: Command<Config, ValuesOf<Config>>): Command {
  return command as unknown as Command;
}
