import { describe, expect, it } from 'vitest';
import { decodeSavedAscii, decodeSavedText } from './saved-text.ts';

const text = '{"rack": "Zürich\n東京 😀"}';

describe('decodeSavedText', () => {
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${text}`)],
    ['UTF-16, as PowerShell writes it', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['UTF-16 with the other byte order', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
  ])('decodes %s', (_, bytes) => {
    expect(decodeSavedText(bytes)).toBe(text);
  });

  it('decodes an empty file and a file of one character', () => {
    expect(['', '1', '\ufeff'].map((saved) => decodeSavedText(Buffer.from(saved)))).toEqual(['', '1', '']);
  });

  it.each([
    ['a legacy code page', Buffer.from('{"rack": "Z\xfcrich"}', 'latin1'), 'is not UTF-8: save it as UTF-8'],
    ['UTF-16 without a mark', Buffer.from('rack: a', 'utf16le'), 'UTF-16 without a byte order mark: save it as UTF-8'],
    ['UTF-16 after UTF-8', Buffer.from('a: 1\nb\0:\0'), 'has zero bytes'],
    ['UTF-32 with a byte order mark', Buffer.from('\xff\xfe\0\0{\0\0\0', 'latin1'), 'UTF-32'],
    ['half of UTF-16', Buffer.from(`\ufeff${text}`, 'utf16le').subarray(0, 7), 'is not UTF-16LE'],
  ])('rejects %s, and names the cause', (_, bytes, message) => {
    expect(() => decodeSavedText(bytes)).toThrow(message);
  });
});

it('decodeSavedAscii accepts any bytes in PEM comments, but rejects UTF-16 without a byte order mark', () => {
  const pem = '-----BEGIN CERTIFICATE-----\n';
  expect(decodeSavedAscii(Buffer.from(`Z\xfcrich\0\n${pem}`, 'latin1'))).toContain(`\n${pem}`);
  expect(decodeSavedAscii(Buffer.from(`\ufeff${pem}`, 'utf16le'))).toBe(pem);
  expect(() => decodeSavedAscii(Buffer.from(pem, 'utf16le'))).toThrow('UTF-16 without a byte order mark');
});
