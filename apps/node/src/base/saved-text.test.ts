import { describe, expect, it } from 'vitest';
import { decodeSavedText } from './saved-text.ts';

const text = '{"rack": "Zürich\n東京 😀"}';
const little = Buffer.from(text, 'utf16le');

describe('the text of a file', () => {
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${text}`)],
    ['UTF-16, as PowerShell writes it', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['UTF-16 with the other byte order', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
    ['UTF-16 without a mark', little],
    ['UTF-16 without a mark, with the other byte order', Buffer.from(little).swap16()],
  ])('is read from %s', (_, bytes) => {
    expect(decodeSavedText(bytes)).toBe(text);
  });

  it('may be empty, or one character', () => {
    expect(['', '1', '\ufeff'].map((saved) => decodeSavedText(Buffer.from(saved)))).toEqual(['', '1', '']);
  });

  it.each([
    [
      'a legacy code page',
      Buffer.from('{\n"rack": "Z\xfcrich"}', 'latin1'),
      /not UTF-8: line 2 has the byte FC .* Windows-1252: save it as UTF-8/,
    ],
    [
      'a legacy code page, at its end',
      Buffer.concat([Buffer.from('\ufffdé'), Buffer.of(0xe9)]),
      /line 1 has the byte E9/,
    ],
    ['UTF-32', Buffer.from('{\0\0\0"\0\0\0', 'latin1'), /it is UTF-32: save it as UTF-8/],
    ['UTF-32 with a byte order mark', Buffer.from('\xff\xfe\0\0{\0\0\0', 'latin1'), /it is UTF-32/],
    ['UTF-32 with the other byte order', Buffer.from('\0\0\xfe\xff\0\0\0{', 'latin1'), /it is UTF-32/],
    ['half of UTF-16', little.subarray(0, 7), /begins as UTF-16, and is not/],
  ])('is refused from %s, with its name', (_, bytes, message) => {
    expect(() => decodeSavedText(bytes)).toThrow(message);
  });
});
