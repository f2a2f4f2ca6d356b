/** Decodes a file as people save it, piece by piece. */
import { pipeline } from 'node:stream';
import { TextDecoder } from 'node:util';
import { createGunzip } from 'node:zlib';
import { encodingOf } from '@kv/node/system';
import { CommandError } from '../../terminal/command-error.ts';
import { BadLine } from '../entries/bad-line.ts';
import { adviceForBinary, signatureBytes } from './binary-formats.ts';
import { countLineEnds } from './lines.ts';

const lineFeed = 0x0a;
const longestByteOrderMark = 4;

/**
 * Yields the text without a byte order mark. No chunk ends between a CR and its LF. A file in gzip is decompressed.
 * @param charset the encoding of a file without a byte order mark. Default: UTF-8, or UTF-16 if the first bytes show it
 * @throws CommandError; BadLine for bytes that are not valid in the encoding
 */
export async function* textChunks(source: AsyncIterable<Uint8Array>, charset?: string): AsyncGenerator<string> {
  let decoder: TextDecoder | undefined;
  let line = 1;
  let held = '';
  for await (const bytes of withWholeHead(decompressed(withWholeHead(source)))) {
    decoder ??= decoderFor(bytes, charset);
    const decoded = held + decode(decoder, bytes, line);
    held = decoded.endsWith('\r') ? '\r' : '';
    const text = decoded.slice(0, decoded.length - held.length);
    line += countLineEnds(text);
    if (text !== '') yield text;
  }
  if (held !== '') yield held;
  if (decoder !== undefined) decode(decoder, undefined, line);
}

async function* decompressed(chunks: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
  const first = await chunks.next();
  if (first.done) return;
  const head = first.value;
  async function* all(): AsyncGenerator<Uint8Array, void> {
    yield head;
    yield* chunks;
  }
  if (head[0] !== 0x1f || head[1] !== 0x8b) return yield* all();
  try {
    // The reader of the last stream gets every error.
    yield* pipeline(all(), createGunzip({ chunkSize: 65_536 }), () => undefined);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (!code?.startsWith('Z_')) throw error;
    throw new CommandError(`the compressed input is corrupted or cut off: ${message}`, 'DAMAGED_INPUT');
  }
}

/** Makes the first chunk long enough to tell the format and the encoding. */
async function* withWholeHead(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let head: Uint8Array | undefined = new Uint8Array();
  for await (const bytes of source) {
    const chunk: Uint8Array = head === undefined ? bytes : Buffer.concat([head, bytes]);
    head = head !== undefined && !isWholeHead(chunk) ? chunk : undefined;
    if (head === undefined) yield chunk;
  }
  if (head !== undefined) yield head;
}

/** A first line is enough, so that a slow pipe is imported as it arrives. */
function isWholeHead(bytes: Uint8Array): boolean {
  return bytes.length >= (bytes.includes(lineFeed) ? longestByteOrderMark : signatureBytes);
}

function decoderFor(head: Uint8Array, charset: string | undefined): TextDecoder {
  const hex = Buffer.from(head.subarray(0, 4)).toString('hex');
  const found = encodingOf(head);
  const advice = adviceForBinary(head) ?? (found === 'utf-32' ? 'it is UTF-32: save it as UTF-8' : undefined);
  if (advice !== undefined) throw new CommandError(`the input cannot be read: ${advice}`, 'UNKNOWN_ENCODING');
  const isCertain = found !== 'utf-8' || hex.startsWith('efbbbf');
  try {
    return new TextDecoder(isCertain ? found : charset, { fatal: true });
  } catch {
    throw new CommandError(`--charset takes an encoding such as windows-1252, got ${charset}`, 'UNKNOWN_ENCODING');
  }
}

/** @param bytes undefined at the end of the input */
function decode(decoder: TextDecoder, bytes: Uint8Array | undefined, line: number): string {
  try {
    return decoder.decode(bytes, { stream: bytes !== undefined });
  } catch {
    const name = decoder.encoding.toUpperCase();
    if (bytes === undefined) throw new BadLine({ line }, `the input ends in the middle of a character of ${name}`);
    const remedy = 'name its encoding, such as --charset windows-1252 for a file from Excel, or save it as UTF-8';
    throw new BadLine({ line: line + linesBeforeFlaw(decoder.encoding, bytes) }, `the text is not ${name}: ${remedy}`);
  }
}

function linesBeforeFlaw(encoding: string, bytes: Uint8Array): number {
  // A chunk can begin with the rest of a character, which is no flaw.
  const text = new TextDecoder(encoding).decode(bytes).replace(/^\uFFFD{1,3}/, '');
  return countLineEnds(text.slice(0, Math.max(0, text.indexOf('\uFFFD'))));
}
