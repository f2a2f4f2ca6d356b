/** `kv export-unmerged`: prints the values in the folder of a removed member that the cluster no longer accepted. */
import { countBuckets, readResult, storedTopology, storedValuesOf, unmergedKeys } from '@kv/cluster-node/internal';
import { NodeFileSystem, openStorage, ZstdCodec } from '@kv/lsm-storage';
import type { Invocation } from '../../command-line/command.ts';
import { exportLine, keyMembers } from '../../data/entry-line.ts';
import { counted } from '../../data/keys.ts';
import { printLines, safeOnTerminal } from '../../data/scan-lines.ts';
import { CommandError } from '../../terminal/command-error.ts';
import { warn } from '../../terminal/say.ts';

interface Options {
  readonly keyspace: string;
}

export async function run({ options, args: [folder = ''], kv }: Invocation<Options>): Promise<number> {
  const files = new NodeFileSystem(folder);
  const result = await readResult(files);
  if (result === undefined) {
    const found = `${folder} is not the folder of a removed member, or its hand-back has not ended`;
    throw new CommandError(`${found}: ${kv} status names these folders`, 'NO_HAND_BACK');
  }
  if (result.unreadable !== undefined) warn(`a part of the folder is missing from the export: ${result.unreadable}`);
  const wanted = result.unmerged.filter(({ name }) => name === options.keyspace);
  const others = result.unmerged
    .filter((each) => !wanted.includes(each))
    .map(({ name, keys }) => `--keyspace ${name} has ${counted(keys, 'unmerged key')}`);
  if (wanted.length === 0) {
    const message = [`keyspace ${options.keyspace} has no unmerged keys in ${folder}`, ...others].join('; ');
    throw new CommandError(message, 'NO_UNMERGED_KEYS');
  }

  await using store = await openStorage(folder, { readOnly: true });
  const from = { stores: [store], partitions: countBuckets(storedTopology(store)), codec: new ZstdCodec() };
  async function* lines(): AsyncGenerator<string> {
    for (const { id, conflict } of wanted) {
      const keyspace = { id, conflict, mode: 'eventual' } as const;
      for await (const key of unmergedKeys(files, id)) {
        const values = await storedValuesOf({ ...from, keyspace, nowMs: Date.now() }, key);
        if (values.length === 0) warn(`${keyMembers(key)} has no line: its last write is a deletion, or has expired`);
        else
          yield exportLine(
            key,
            values.map(({ deadline, ...value }) => ({ ...value, expiresAt: deadline })),
          );
      }
    }
  }
  const exported = await printLines(lines(), safeOnTerminal);
  const risk = 'They may include keys that were deleted since, and an import replaces newer values: read them first';
  warn([`exported ${counted(exported, 'key')}. ${risk}`, ...others].join('\n'));
  return 0;
}
