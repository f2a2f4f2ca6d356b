/** `kv atomic`: changes or reads several keys in one step. */
import type { AtomicChange, Key, Keyspace } from '@kv/client-sdk';
import type { Invocation, Report } from '../../command-line/command.ts';
import { readAddend, readTtl } from '../../data/call-options.ts';
import { describedLine } from '../../data/entry-line.ts';
import { intact, type KeyOptions, readKey, showKey } from '../../data/keys.ts';
import { type KeyspaceOptions, withKeyspace } from '../../data/open-keyspace.ts';
import { reportWrite } from '../../data/receipts.ts';
import { safeOnTerminal } from '../../data/scan-lines.ts';
import { contentTypeOf, showInOneLine } from '../../data/values.ts';
import { usageError } from '../../terminal/command-error.ts';
import { writeOut } from '../../terminal/say.ts';

interface Options extends KeyspaceOptions, KeyOptions {
  readonly ttl?: string;
  readonly type?: string;
}

/** The words that follow each verb. */
const operands = {
  check: ['KEY', 'VERSION|absent'],
  put: ['KEY', 'VALUE'],
  delete: ['KEY'],
  increment: ['KEY', 'NUMBER'],
  get: ['KEY'],
} as const;

interface Operation {
  readonly verb: keyof typeof operands;
  readonly key: Key;
  readonly operand: string;
}

export async function run({ options, args, json }: Invocation<Options>): Promise<Report | number> {
  const operations = readOperations(args, options);
  const keys = operations.filter(({ verb }) => verb === 'get').map(({ key }) => key);
  if (keys.length === operations.length) {
    await writeOut(await withKeyspace(options, ({ keyspace }) => readLines(keyspace, keys, { ...options, json })));
    return 0;
  }
  if (keys.length > 0)
    throw usageError('get cannot be mixed with other operations: read first, then check the versions');
  return withKeyspace(options, async ({ keyspace }) => {
    const change = keyspace.atomic();
    for (const operation of operations) add(change, operation, options);
    return reportWrite(await change.commit(), options);
  });
}

function readOperations(args: readonly string[], options: KeyOptions): Operation[] {
  const words = [...args];
  const operations: Operation[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (!Object.hasOwn(operands, word)) {
      throw usageError(`an operation must begin with one of ${Object.keys(operands).join(', ')}, got ${showKey(word)}`);
    }
    const verb = word as Operation['verb'];
    const needed = operands[verb];
    if (words.length < needed.length) throw usageError(`the last operation is incomplete: ${verb} ${needed.join(' ')}`);
    const [typed = '', operand = ''] = words.splice(0, needed.length);
    operations.push({ verb, key: readKey(typed, options), operand });
  }
  return operations;
}

function add(change: AtomicChange<Uint8Array>, { verb, key, operand }: Operation, options: Options): void {
  const ttlMs = readTtl(options.ttl);
  if (verb === 'check') change.check(key, operand === 'absent' ? undefined : operand);
  else if (verb === 'delete') change.delete(key);
  else if (verb === 'increment') change.increment(key, readAddend(operand), { ttlMs });
  else {
    const value = Buffer.from(intact(operand, 'send binary values over HTTP or with the client'));
    change.set(key, value, { ttlMs, contentType: contentTypeOf(value, options.type) });
  }
}

async function readLines(keyspace: Keyspace<Uint8Array>, keys: readonly Key[], options: Options): Promise<string> {
  const lines = (await keyspace.getMany(keys, { atomic: true })).map((outcome) => {
    if (!outcome.ok) throw outcome.error;
    const { result: entry } = outcome;
    if (options.json === true) return safeOnTerminal(describedLine(entry.key, entry.found ? [entry] : [], {}));
    const state = entry.found ? `${entry.version}\t${showInOneLine(entry.value, entry.contentType)}` : 'absent';
    return `${showKey(entry.key, options)}\t${state}`;
  });
  return `${lines.join('\n')}\n`;
}
