/** Finds the command for a command line in the table, runs it, and prints its result. */
import type { Outcome } from './command-line/command.ts';
import { groupHelp, overview, usageOf } from './command-line/help.ts';
import { readVersion } from './command-line/installation.ts';
import { parseCommandLine } from './command-line/parse.ts';
import { commands } from './table.ts';
import { CommandError } from './terminal/command-error.ts';
import { say, warn } from './terminal/say.ts';

/**
 * @param script the path by which this program was started
 * @returns the exit code, or undefined if this process has become a node
 */
export async function main(argv: readonly string[], script: string): Promise<number | undefined> {
  // Invitations and tokens are secret, and every user of this machine can list the arguments of processes.
  if (commands.some(({ name, showsArguments }) => name.split(' ')[0] === argv[0] && !showsArguments)) {
    process.title = `kv ${argv[0]}`;
  }
  try {
    const outcome = await runCommand(argv, programName(script));
    if (typeof outcome !== 'string') return outcome;
    say(outcome);
    return 0;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    warn(error.message);
    return error.exitCode;
  }
}

/**
 * @param kv the name of this program in hints
 * @throws CommandError for every failure but a defect of the program
 */
export async function runCommand(argv: readonly string[], kv: string): Promise<Outcome> {
  const [first = 'help', second] = argv;
  if (first === 'help' || isHelp(first)) return overview(commands);
  if (first === '--version') return readVersion();
  const command = commands.find(({ name }) => name === first || name === `${first} ${second}`);
  const group = commands.filter(({ name }) => name.startsWith(`${first} `));
  if (command === undefined) {
    if (group.length === 0)
      throw new CommandError(`there is no command ${JSON.stringify(first)}\n${overview(commands)}`);
    if (second === undefined || argv.some(isHelp)) return groupHelp(group, kv);
    throw new CommandError(`there is no command ${first} ${second}\n${groupHelp(group, kv)}`);
  }
  const rest = argv.slice(command.name === first ? 1 : 2);
  const usage = usageOf(command, kv);
  const isPassedOn = command.passesOn?.(rest) === true;
  if (!isPassedOn && rest.some(isHelp)) return group.length === 0 ? overview(commands) : groupHelp(group, kv);
  const parsed = isPassedOn ? { options: {}, args: rest } : parseCommandLine(rest, command, usage);
  const { run } = await command.load();
  return run({ ...parsed, kv, usage, isPassedOn }).catch(explain);
}

/**
 * A shell does not find the `kv` of a project, but npx does. If only the cache of npx has this package, `npx kv` would fetch another
 * package of the same name.
 */
export function programName(script: string): string {
  return script.includes('/node_modules/.bin/') && !script.includes('/_npx/') ? 'npx kv' : 'kv';
}

/** Turns a failure into a message without a stack, for example if the cluster does not answer. A defect of the program keeps its stack. */
function explain(error: NodeJS.ErrnoException): never {
  if ([CommandError, TypeError, RangeError, ReferenceError].some((kind) => error instanceof kind)) throw error;
  // Node gives some connection errors a code and no message.
  throw new CommandError(error.message || String(error.code), error.code, { cause: error });
}

function isHelp(word: string): boolean {
  return word === '--help' || word === '-h';
}
