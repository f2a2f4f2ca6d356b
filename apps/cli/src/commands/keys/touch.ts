/** `kv touch`: gives a value a new time to live. */
import type { Invocation, Report } from '../../command-line/command.ts';
import { type ConditionOptions, conditionsOf, type LevelOptions, levelsOf, readTtl } from '../../data/call-options.ts';
import { absentError, type KeyOptions, readKey } from '../../data/keys.ts';
import { type KeyspaceOptions, withKeyspace } from '../../data/open-keyspace.ts';
import { CommandError } from '../../terminal/command-error.ts';
import { warn } from '../../terminal/say.ts';

interface Options extends KeyspaceOptions, KeyOptions, LevelOptions, ConditionOptions {
  readonly ttl?: string;
}

export async function run({ options, args: [typed = ''] }: Invocation<Options>): Promise<Report> {
  const key = readKey(typed, options);
  const ttlMs = readTtl(options.ttl);
  return withKeyspace(options, async ({ keyspace, info }) => {
    if (info.conflict === 'siblings') {
      const remedy = 'write the value again, with --replace and --ttl';
      throw new CommandError(`keyspace ${info.name} has siblings, which cannot be touched: ${remedy}`, 'NOT_SUPPORTED');
    }
    const [levels, conditions] = [levelsOf(options, info), conditionsOf(options)];
    // An explicit 0 avoids the client's warning, which names an option that the command does not have.
    const isForEver = ttlMs === undefined && !info.ttlMs;
    const before = isForEver ? await keyspace.getEntry(key, levels) : undefined;
    const isFound = await keyspace.touch(key, { ...levels, ...conditions, ttlMs: isForEver ? 0 : ttlMs });
    if (!isFound) throw absentError(key, info.name);
    if (before?.found && before.expiresAt !== undefined)
      warn(`the value now lives for ever, because keyspace ${info.name} has no default: pass --ttl TIME, or --ttl 0`);
    return { text: 'applied', json: { outcome: 'applied' } };
  });
}
