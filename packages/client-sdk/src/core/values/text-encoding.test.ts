import { describe, expect, it } from 'vitest';
import { KvError } from './errors.ts';
import { decodeValue } from './value.ts';

const mark = '\uFEFF';
const littleEndian = (text: string): Buffer => Buffer.from(text, 'utf16le');
const bigEndian = (text: string): Buffer => littleEndian(text).swap16();

function messageOf(contentType: string, bytes: Uint8Array): string {
  try {
    decodeValue(contentType, bytes);
  } catch (error) {
    if (error instanceof KvError && error.code === 'UNDECODABLE_VALUE') return error.message;
    throw error;
  }
  return 'none';
}

describe('decodeValue for JSON in various encodings', () => {
  const text = '{"name":"Zoë ☃ 𝄞"}';
  it.each([
    ['UTF-8 with a byte order mark', Buffer.from(mark + text)],
    ['UTF-16 with a byte order mark', littleEndian(mark + text)],
    ['UTF-16, big endian, with a byte order mark', bigEndian(mark + text)],
    ['UTF-16', littleEndian(text)],
    ['UTF-16, big endian', bigEndian(text)],
  ])('reads %s', (_name, bytes) => {
    expect(decodeValue('application/json', bytes)).toEqual({ name: 'Zoë ☃ 𝄞' });
  });

  it.each(['7', '""', '[]', ' {}'])('reads a text as short as %j in UTF-8 and UTF-16', (short) => {
    for (const bytes of [Buffer.from(short), littleEndian(short), bigEndian(short)]) {
      expect(decodeValue('application/json', bytes)).toEqual(JSON.parse(short));
    }
  });

  it('reads another encoding only if the content type names it', () => {
    const latin = Buffer.from('{"name":"Zoë"}', 'latin1');
    expect(decodeValue('application/json; charset=iso-8859-1', latin)).toEqual({ name: 'Zoë' });
    expect(messageOf('application/json', latin)).toContain('neither UTF-8 nor UTF-16');
    expect(messageOf('application/json; charset=klingon', latin)).toContain('klingon');
    expect(decodeValue('application/json; charset=iso-8859-1', Buffer.from(text))).toEqual(JSON.parse(text));
  });

  it('refuses UTF-32, and names that encoding', () => {
    const utf32 = (codes: number[]): Buffer => Buffer.from(Uint32Array.from(codes).buffer);
    expect(messageOf('application/json', utf32([0xfeff, 0x31]))).toContain('UTF-32');
    expect(messageOf('application/json', utf32([0x31]))).toContain('UTF-32');
    expect(messageOf('application/json', utf32([0x31, 0x31]).swap32())).toContain('UTF-32');
  });
});

it('decodeValue reads plain text as UTF-16 if it has that byte order mark, and otherwise as UTF-8', () => {
  expect(decodeValue('text/plain', littleEndian(`${mark}Zoë`))).toBe('Zoë');
  expect(decodeValue('text/plain', bigEndian(`${mark}Zoë`))).toBe('Zoë');
  expect(decodeValue('text/plain', Buffer.from(`${mark}a\0b`))).toBe(`${mark}a\0b`);
  expect(decodeValue('text/plain', Buffer.from('\0a'))).toBe('\0a');
});
