/** `kv import`: stores the records of files. import-redis.ts copies from a Redis. */
import { createReadStream, fstatSync, statSync } from 'node:fs';
import { addAbortSignal, type Readable } from 'node:stream';
import type { Invocation, Report } from '../../command-line/command.ts';
import { type LevelOptions, levelsOf, readTtl } from '../../data/call-options.ts';
import { failureAfter } from '../../data/failures.ts';
import { counted, intact } from '../../data/keys.ts';
import { type KeyspaceOptions, withKeyspace } from '../../data/open-keyspace.ts';
import { CommandError, usageError } from '../../terminal/command-error.ts';
import { withProgress } from '../../terminal/progress.ts';
import { warn, warnAndWait } from '../../terminal/say.ts';
import { untilStopped } from '../../terminal/until-stopped.ts';
import { Importer, type ImportResult, importTimeoutMs } from '../../transfer/importer.ts';
import { readInputOptions, type TypedInputOptions } from '../../transfer/input-options.ts';
import { describeNote, Notes } from '../../transfer/entries/notes.ts';
import { readEntries } from '../../transfer/read-entries.ts';
import { faultOfInputs } from '../../transfer/whole-input.ts';

export interface Options extends Omit<KeyspaceOptions, 'keyspace'>, LevelOptions, TypedInputOptions {
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly ttl?: string;
  readonly 'dry-run': boolean;
  readonly 'keep-going': boolean;
  readonly 'last-wins': boolean;
  readonly partial: boolean;
  readonly 'all-expired': boolean;
}

/** A file, or `-` for standard input. */
interface Input {
  readonly file: string;
  /** The prefix of each message about the file, if there are several files. */
  readonly label: string;
  /** The size of the file, or 0 for a pipe. */
  readonly bytes: number;
  readonly notes: Notes;
}

interface Ended extends ImportResult {
  /** The last file that was read. */
  readonly input: Input;
}

export async function run(invocation: Invocation<Options>): Promise<Report> {
  const { options, args: files, json } = invocation;
  if (files.some((file) => /^rediss?:\/\//i.test(file))) return (await import('./import-redis.ts')).run(invocation);
  const { 'dry-run': isDryRun, 'last-wins': lastWins, partial: acceptsPart, keyspace: name = 'default' } = options;
  const reading = readInputOptions(options);
  // An exported value without a deadline lives for ever, whatever the default of the keyspace is.
  const isExport = reading.keys.length === 0 && (reading.format ?? 'json') === 'json';
  const ttlMs = readTtl(options.ttl) ?? (isExport ? 0 : undefined);
  const prefix = Buffer.from(intact(options.prefix ?? '', 'a prefix must be text'));
  const inputs = findInputs(files);
  const allNotes = inputs.map(({ notes }) => notes);
  const connection = { ...options, keyspace: name, laterTimeoutMs: importTimeoutMs };
  const result = await withKeyspace(connection, ({ keyspace, info }) => {
    const importer = new Importer({
      keyspace,
      info,
      options: { ...levelsOf(options, info), ttlMs },
      prefix,
      isDryRun,
      lastWins,
    });
    return eachInput(inputs, importer, ({ file, label, notes }, source, stopped) => {
      const onBadLine =
        isDryRun || options['keep-going'] ? ({ message }: Error) => warnAndWait(label + message) : undefined;
      const mayLackExpires = notes !== allNotes.at(-1) || allNotes.some(({ found }) => found.has('expires-field'));
      const groups = readEntries(source, { ...reading, fileName: file, mayLackExpires, acceptsPart }, notes);
      return importer.run({ groups, notes, onBadLine }, stopped);
    });
  });
  if (!json) for (const { label, notes } of inputs) for (const note of notes.all) warn(label + describeNote(note));
  const { written, unknown, bad, error, input } = result;
  const report = {
    keyspace: name,
    ...(isDryRun ? { wouldWrite: written } : { written, unknown }),
    bad,
    notes: inputs.flatMap(({ file, label, notes }) => notes.all.map((note) => ({ ...note, ...(label && { file }) }))),
  };
  const text = `${isDryRun ? 'would import' : 'imported'} ${counted(written, 'record')} into keyspace ${name}`;
  if (error !== undefined) {
    const done = isDryRun ? 'nothing was written' : whatRemains(text, result);
    throw failureAfter(inFile(error, input), done, report);
  }
  const fault = faultOfInputs(allNotes, options);
  if (fault !== undefined) throw failureAfter(fault, text, report);
  if (bad > 0)
    throw new CommandError(`${text}, without ${counted(bad, 'bad record')}`, 'BAD_LINE', { details: report });
  return { text, json: report };
}

/** Looks at all files first, so that a wrong name stops the import before it writes. @throws CommandError */
function findInputs(files: readonly string[]): [Input, ...Input[]] {
  if (files.indexOf('-') !== files.lastIndexOf('-')) throw usageError('standard input can be read only once');
  const inputOf = (file: string): Input => {
    const stats = file === '-' ? fstatSync(0) : statSync(file, { throwIfNoEntry: false });
    if (stats === undefined) throw new CommandError(`there is no file ${file}`, 'ENOENT');
    if (stats.isDirectory()) throw new CommandError(`${file} is a directory: name its files`, 'EISDIR');
    return { file, label: files.length > 1 ? `${file}: ` : '', bytes: stats.size, notes: new Notes() };
  };
  const [first = '', ...others] = files;
  return [inputOf(first), ...others.map(inputOf)];
}

/** Reads one file after the other with a progress bar, until a failure or Ctrl-C. */
function eachInput(
  [first, ...others]: readonly [Input, ...Input[]],
  importer: Importer,
  work: (input: Input, source: AsyncIterable<Uint8Array>, stopped: AbortSignal) => Promise<ImportResult>,
): Promise<Ended> {
  const total = others.reduce((sum, { bytes }) => sum + bytes, first.bytes);
  let read = 0;
  return untilStopped((stopped) =>
    withProgress(async (show) => {
      async function* chunksOf(stream: Readable): AsyncGenerator<Uint8Array> {
        try {
          for await (const chunk of addAbortSignal(
            importer.failed,
            addAbortSignal(stopped, stream),
          ) as AsyncIterable<Buffer>) {
            show({ text: counted(importer.written, 'record'), fraction: total > 0 ? read / total : undefined });
            read += chunk.length;
            yield chunk;
          }
        } catch (error) {
          const { code, message } = error as NodeJS.ErrnoException;
          throw new CommandError(`cannot read the input: ${message}`, code);
        }
      }
      const importFrom = async (input: Input): Promise<Ended> => {
        if (input.file === '-' && process.stdin.isTTY) warn('type the records, and end them with Ctrl-D');
        const stream = input.file === '-' ? process.stdin : createReadStream(input.file);
        return { ...(await work(input, chunksOf(stream), stopped).finally(() => stream.destroy())), input };
      };
      let ended = await importFrom(first);
      for (const input of others) if (ended.error === undefined) ended = await importFrom(input);
      return ended;
    }),
  );
}

function inFile(error: unknown, { file, label }: Input): unknown {
  if (label === '' || !(error instanceof CommandError)) return error;
  const { message, code, exitCode, details } = error;
  return new CommandError(label + message, code, { exitCode, details: { ...details, file } });
}

function whatRemains(imported: string, { written, unknown, doneBefore, input }: Ended): string {
  if (written + unknown === 0) return 'nothing was written';
  const before = [doneBefore > 1 && `line ${doneBefore}`, input.label && input.file].filter(Boolean).join(' of ');
  const unsure = unknown > 0 ? `; ${unknown} more may be stored` : '';
  return `${imported}${before && `, including all before ${before}`}${unsure}. It is safe to run the import again`;
}
