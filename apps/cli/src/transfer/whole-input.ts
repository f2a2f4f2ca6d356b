/** Checks of the input as a whole, for faults that no single record shows. */
import { CommandError } from '../terminal/command-error.ts';
import { BadLine, quoted } from './entries/bad-line.ts';
import type { ImportEntry } from './entries/import-entry.ts';
import type { Finding, Notes } from './entries/notes.ts';
import type { RecordReader } from './text/lines.ts';

/** The memory limit for entries that are held back, and the overhead of each entry in addition to its bytes. */
const [maxHeldBytes, entryBytes] = [32 * 2 ** 20, 300];

/**
 * Holds entries back until one has a value. A dump from `etcdctl get --keys-only` would replace every stored value with an
 * empty one.
 */
export function untilEtcdValue(reader: RecordReader<ImportEntry>, notes: Notes): RecordReader<ImportEntry> {
  return heldBack(reader, notes, 'value', (keys, isAtEnd) => {
    const fault = `none of the ${isAtEnd ? '' : 'first '}${keys.toLocaleString('en')} keys of the dump has a value`;
    const remedy = 'make it without --keys-only, or add --empty-values if the values are really empty';
    throw new CommandError(`${fault}: ${remedy}`, 'INCOMPLETE_DUMP');
  });
}

/**
 * Refuses a misspelt `--expires` before a record is written without its deadline. In a large file only a few records may have
 * the field, so the import of such a file continues, and {@link faultOfInputs} checks it at the end.
 */
export function untilExpiresField(
  reader: RecordReader<ImportEntry>,
  notes: Notes,
  field: string,
): RecordReader<ImportEntry> {
  return heldBack(reader, notes, 'expires-field', (_, isAtEnd) => {
    if (isAtEnd) throw unknownField(field);
  });
}

interface Accepted {
  readonly expires?: string | undefined;
  readonly partial: boolean;
  readonly 'all-expired'?: boolean;
}

/** Returns why an import fails although it has read all its files. */
export function faultOfInputs(inputs: readonly Notes[], options: Accepted): CommandError | undefined {
  const { expires, partial } = options;
  const has = (finding: Finding): boolean => inputs.some(({ found }) => found.has(finding));
  if (expires !== undefined && has('record') && !has('expires-field')) return unknownField(expires);
  if (inputs.some((notes) => notes.has('expired')) && !options['all-expired']) {
    if (!has('unexpired')) return allExpired(expires, 'every record');
    if (expires !== undefined && !has('deadline'))
      return allExpired(expires, 'records, and has only numbers that look like days in milliseconds');
  }
  const reason =
    has('next-page') && !has('last-page')
      ? 'each page says that more records follow'
      : (shortfall(inputs, 'records', 'allRecords') ?? shortfall(inputs, 'pages', 'allPages'));
  if (partial || reason === undefined) return undefined;
  const remedy = 'import all pages with one command, or add --partial to accept a part';
  return new CommandError(`the dump is incomplete, because ${reason}: ${remedy}`, 'INCOMPLETE_DUMP');
}

function shortfall(
  inputs: readonly Notes[],
  unit: 'records' | 'pages',
  total: 'allRecords' | 'allPages',
): string | undefined {
  const read = inputs.reduce((sum, { paging }) => sum + paging[unit], 0);
  const stated = inputs.reduce((lowest, { paging }) => Math.min(lowest, paging[total]), Infinity);
  return Number.isFinite(stated) && read < stated
    ? `it has ${read} of the ${stated} ${unit} that it states`
    : undefined;
}

function allExpired(field: string | undefined, expired: string): CommandError {
  const message =
    field === undefined
      ? 'every record has expired: to bring the values back, remove their deadlines from the input, or add --all-expired to skip them'
      : `the field ${quoted(field)} of --expires has expired ${expired}: for a duration use --ttl, or add --all-expired if the field has the deadlines`;
  return new CommandError(message, 'ALL_EXPIRED');
}

function unknownField(field: string): CommandError {
  const remedy = 'correct the name, or leave the option out';
  return new CommandError(
    `--expires must name a field, but no record has ${quoted(field)}: ${remedy}`,
    'UNKNOWN_FIELD',
  );
}

/**
 * Holds all entries back until the notes contain the finding.
 * @param onMissing is called if the input or the memory ends first. Unless it throws, all entries are yielded
 */
function heldBack(
  reader: RecordReader<ImportEntry>,
  { found }: Notes,
  finding: Finding,
  onMissing: (entries: number, isAtEnd: boolean) => void,
): RecordReader<ImportEntry> {
  let held: (ImportEntry | BadLine)[] | undefined = [];
  let [entries, bytes] = [0, 0];
  return {
    *read(chunk) {
      for (const item of reader.read(chunk)) {
        // If a bad line precedes the first entry, report it at once, because it may reveal a wrong format.
        if (held === undefined || (item instanceof BadLine && entries === 0)) {
          yield item;
          continue;
        }
        held.push(item);
        bytes += entryBytes;
        if (!(item instanceof BadLine)) {
          entries += 1;
          bytes += item.values.reduce((sum, value) => sum + value.bytes.length, item.key.length);
        }
        if (!found.has(finding) && bytes < maxHeldBytes) continue;
        if (!found.has(finding)) onMissing(entries, false);
        yield* held;
        held = undefined;
      }
      if (chunk !== undefined || held === undefined || entries === 0) return;
      onMissing(entries, true);
      yield* held;
    },
  };
}
