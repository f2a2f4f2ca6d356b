/**
 * The text of a file as people save it. A byte order mark says how it is encoded; without one, zero bytes tell UTF-16 from UTF-8, since
 * what is read here begins with ASCII (RFC 4627 §3). Anything else is refused: a legacy code page cannot be told from another.
 */
import { readFileSync } from 'node:fs';

export class TextEncodingError extends Error {
  override readonly name = 'TextEncodingError';
  readonly code = 'UNKNOWN_ENCODING';
}

/**
 * Without its byte order mark.
 * @throws TextEncodingError naming the encoding as far as it is known, and the first byte that does not fit
 */
export function decodeSavedText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  if (encoding === 'utf-32') throw new TextEncodingError('it is UTF-32: save it as UTF-8');
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new TextEncodingError(
      encoding === 'utf-8' ? legacyDetail(bytes) : 'it begins as UTF-16, and is not: save it as UTF-8',
      {
        cause,
      },
    );
  }
}

/** The same of a file in which only ASCII counts, such as PEM: its comments may be in any code page. */
export function decodeSavedAscii(bytes: Uint8Array): string {
  try {
    return decodeSavedText(bytes);
  } catch (error) {
    if (!(error instanceof TextEncodingError)) throw error;
    return Buffer.from(bytes).toString('latin1');
  }
}

export function readPem(path: string): string {
  return decodeSavedAscii(readFileSync(path));
}

function encodingOf([first, second, third, fourth]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' | 'utf-32' {
  const isMarkedLittle = first === 0xff && second === 0xfe;
  if ((isMarkedLittle || second === 0) && third === 0 && fourth === 0) return 'utf-32';
  if (first === 0 && second === 0) return 'utf-32';
  if (isMarkedLittle || (first !== undefined && first !== 0 && second === 0)) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== undefined) ? 'utf-16be' : 'utf-8';
}

function legacyDetail(bytes: Uint8Array): string {
  const before = readablePart(bytes);
  const line = before.split('\n').length;
  const byte = bytes[Buffer.byteLength(before)]?.toString(16).toUpperCase();
  return (
    `it is not UTF-8: line ${line} has the byte ${byte} (hexadecimal), as text in a legacy code page has it, such as ` +
    'Windows-1252: save it as UTF-8'
  );
}

/** What can be read before the first byte that is not UTF-8, found by halving. */
function readablePart(bytes: Uint8Array): string {
  let [text, good, bad] = ['', 0, bytes.length + 1];
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2);
    try {
      const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
      text = decoder.decode(bytes.subarray(0, middle), { stream: true });
      good = middle;
    } catch {
      bad = middle;
    }
  }
  return text;
}
