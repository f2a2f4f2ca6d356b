/**
 * Decodes text as editors save it: UTF-8 with or without a byte order mark, or UTF-16 as on Windows. If the encoding is
 * uncertain, the error says how to name it.
 */

/** Detects the encoding from the first bytes. `undefined` means UTF-8. */
function encodingIn(bytes: Uint8Array, isJson: boolean): 'utf-16le' | 'utf-16be' | 'UTF-32' | undefined {
  const [a, b, c, d] = bytes;
  // JSON in UTF-8 has no zero byte, so the positions of zeros reveal the encoding.
  if (isJson && a === 0 && b === 0) return 'UTF-32';
  if (isJson && b === (a === 0xff ? 0xfe : 0) && c === 0 && d === 0) return 'UTF-32';
  if ((a === 0xff && b === 0xfe) || (isJson && b === 0)) return 'utf-16le';
  if ((a === 0xfe && b === 0xff) || (isJson && a === 0)) return 'utf-16be';
  return undefined;
}

export interface TextKind {
  readonly isJson: boolean;
  /** The charset of the content type, if it has one. */
  readonly charset: string | undefined;
}

/** Decodes the bytes as text. @throws TypeError or RangeError, whose message names the cause */
export function decodeText(bytes: Uint8Array, { isJson, charset }: TextKind): string {
  const encoding = encodingIn(bytes, isJson);
  if (encoding === 'UTF-32') throw new TypeError('they are UTF-32: save them as UTF-8');
  if (encoding !== undefined) return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  try {
    return (isJson ? withoutMark : withMark).decode(bytes);
  } catch {
    // UTF-8 is tried first: valid UTF-8 is hardly ever anything else, and many clients send a fixed charset.
    if (charset !== undefined && !/^utf-?8$/.test(charset)) {
      return new TextDecoder(charset, { fatal: true }).decode(bytes);
    }
    const advice = 'save them as UTF-8, or name the encoding in the content type, as in charset=windows-1252';
    throw new TypeError(`they are neither UTF-8 nor UTF-16: ${advice}`);
  }
}

const withMark = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const withoutMark = new TextDecoder('utf-8', { fatal: true });
