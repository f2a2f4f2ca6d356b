/** Prints or counts the keys of a scan. */
import { printableJson } from '../terminal/printable.ts';
import { withProgress } from '../terminal/progress.ts';
import { writeOut } from '../terminal/say.ts';
import { counted } from './keys.ts';

/** Lines are written together when they have this many characters, or have waited this long. */
const batchLength = 65_536;
const batchMs = 100;

/**
 * Returns the number of lines. A slow reader of the output slows the scan down, so memory stays flat. The lines before an error are
 * printed too.
 */
export async function printLines<Entry>(
  entries: AsyncIterable<Entry>,
  lineOf: (entry: Entry) => string,
): Promise<number> {
  let count = 0;
  let batch = '';
  let dueAt = 0;
  const flush = (): Promise<void> => {
    const lines = batch;
    batch = '';
    dueAt = Date.now() + batchMs;
    return writeOut(lines);
  };
  try {
    for await (const entry of entries) {
      count += 1;
      batch += `${lineOf(entry)}\n`;
      if (batch.length >= batchLength || Date.now() >= dueAt) await flush();
    }
    return count;
  } finally {
    if (batch !== '') await flush();
  }
}

export function countKeys(entries: AsyncIterable<unknown>): Promise<number> {
  return withProgress(async (show) => {
    let count = 0;
    for await (const _ of entries) if (++count % 1000 === 0) show({ text: `counted ${counted(count, 'key')}` });
    return count;
  });
}

/** A pipe gets the JSON of a value as it is stored. A terminal gets escapes for the control characters in it. */
export function safeOnTerminal(json: string): string {
  return process.stdout.isTTY ? printableJson(json) : json;
}
