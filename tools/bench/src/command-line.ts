/** What the command lines of all benches have in common. */
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';

export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** Options that take one text, by their names, and options that take none. */
export function parseOptions<Text extends string, Flag extends string>(
  argv: readonly string[],
  texts: readonly Text[],
  flags: readonly Flag[],
): Partial<Record<Text, string> & Record<Flag, boolean>> {
  const options = Object.fromEntries<{ readonly type: 'string' | 'boolean' }>([
    ...texts.map((name) => [name, { type: 'string' }] as const),
    ...flags.map((name) => [name, { type: 'boolean' }] as const),
  ]);
  try {
    const { values } = parseArgs({ args: [...argv], options, strict: true, allowPositionals: false });
    return values as Partial<Record<Text, string> & Record<Flag, boolean>>;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** Names with commas between them, each of them one that is allowed; `undefined` where the option was not given. */
export function readNames<T extends string>(
  option: string,
  text: string | undefined,
  allowed: readonly T[],
): T[] | undefined {
  return split(text)?.map((value) => {
    const found = allowed.find((candidate) => candidate === value);
    if (found === undefined) throw new UsageError(`${option} takes ${allowed.join(', ')}, got "${value}"`);
    return found;
  });
}

const mostValueBytes = 1024 * 1024;

/** Sizes of values with commas between them, each once. */
export function readValueSizes(text: string | undefined): number[] | undefined {
  return readSizes('--value-bytes', text, mostValueBytes);
}

/** Numbers with commas between them, each once. */
export function readSizes(option: string, text: string | undefined, most: number): number[] | undefined {
  const sizes = split(text)?.map((size) => readInteger(option, size, most, 'sizes'));
  return sizes && [...new Set(sizes)];
}

/** In MiB, within the range that a node takes. */
export function readMemoryBudget(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const budget = readInteger('--memory-budget', text, 1_048_576);
  if (budget >= 16) return budget;
  throw new UsageError(`--memory-budget must be at least 16 MiB, got "${text}"`);
}

export function readInteger(option: string, text: string, most: number, what = 'a number'): number {
  const number = Number(text);
  if (/^\d+$/.test(text) && number >= 1 && number <= most) return number;
  throw new UsageError(`${option} takes ${what} from 1 to ${most}, got "${text}"`);
}

/** The folder to measure in when none is named: on a disk, where the system has one for large temporary files. */
export function defaultDataFolder(): string {
  return existsSync('/var/tmp') ? '/var/tmp' : tmpdir();
}

/** Names as the usage lists them, broken into lines. */
export function wrap(words: readonly string[]): string {
  const lines = [''];
  for (const word of words) {
    if ((lines.at(-1) ?? '').length + word.length > 80) lines.push('');
    lines.push(`${lines.pop() ?? ''}${word}, `);
  }
  return lines.join('\n                       ').replace(/, $/, '').replaceAll(/ +\n/g, '\n');
}

function split(text: string | undefined): string[] | undefined {
  return text?.split(',').map((part) => part.trim());
}
