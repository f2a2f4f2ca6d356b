/** All commands, and `COMMAND`, which describes them. */
import { type Reply, status } from '../protocol/reply.ts';
import { type Arguments, type Command, unsupportedSubcommand } from './command.ts';
import { connectionCommands } from './connection.ts';
import { counterCommands } from './counters.ts';
import { expiryCommands } from './expiry.ts';
import { hashCommands } from './hashes.ts';
import { keyCommands } from './keys.ts';
import { scanCommands } from './scans.ts';
import { scriptCommands } from './scripts.ts';
import { subscriptionCommands } from './sentinel-events.ts';
import { sentinelCommands } from './sentinel.ts';
import { serverCommands } from './server.ts';
import { setCommands } from './set.ts';
import { stringCommands } from './strings.ts';
import { transactionCommands } from './transactions.ts';

export const commands: ReadonlyMap<string, Command> = new Map(
  Object.entries<Command>({
    ...stringCommands,
    ...setCommands,
    ...counterCommands,
    ...hashCommands,
    ...expiryCommands,
    ...keyCommands,
    ...scanCommands,
    ...transactionCommands,
    ...scriptCommands,
    ...connectionCommands,
    ...sentinelCommands,
    ...subscriptionCommands,
    ...serverCommands,
    command: { arity: -1, answer: describeCommands },
  }),
);

/** The supported commands, in lower case. */
export const commandNames: readonly string[] = [...commands.keys()];

function describeCommands([word = 'info', ...names]: Arguments): Reply {
  const subcommand = word.toLowerCase();
  if (subcommand === 'info' && names.length <= commands.size) {
    return (names.length === 0 ? commandNames : names).map((name) => describe(name.toLowerCase()));
  }
  if (subcommand === 'count' && names.length === 0) return commands.size;
  if (subcommand === 'list' && names.length === 0) return commandNames;
  throw unsupportedSubcommand('COMMAND', [word, ...names.slice(0, 1)].join(' '));
}

function describe(name: string): Reply {
  const command = commands.get(name);
  if (command === undefined) return null;
  const flags = 'plan' in command ? [status(command.writes ? 'write' : 'readonly')] : [];
  const keys = 'plan' in command ? (command.keys ?? [1, 1, 1]) : [0, 0, 0];
  return [name, command.arity, flags, ...keys, [], [], [], []];
}
