import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { bytesOf } from '../../base/bytes.ts';
import { formsOf, hexDump, indentJson, readableText, withVisibleControls } from './value-forms.ts';

const indented = (json: string) =>
  indentJson(json)
    .map(({ text }) => text)
    .join('');

describe('a value', () => {
  it.each([
    ['application/json', '12', ['JSON', 'Text', 'Bytes']],
    ['application/json', '{"a":', ['Text', 'Bytes']],
    ['application/octet-stream', '{"a":1}', ['JSON', 'Text', 'Bytes']],
    ['text/plain', 'a\0b', ['Text', 'Bytes']],
    ['application/octet-stream', '\b\x01a', ['Bytes']],
    ['application/octet-stream', '\x1b[31mno\x1b[0m\f', ['Text', 'Bytes']],
    ['application/octet-stream', 'O:4:"User":1:{s:7:"\0*\0name";s:3:"Ada";}', ['Text', 'Bytes']],
    ['IMAGE/PNG', '\0', ['Image', 'Bytes']],
    ['image/svg+xml', '<svg/>', ['Text', 'Bytes']],
    ['image/png, text/html', '<p>', ['Text', 'Bytes']],
  ])('of type %s with %j is shown as %j', (contentType, text, forms) => {
    expect(formsOf({ bytes: bytesOf(text), contentType })).toEqual(forms);
  });

  it.each([
    ['text/plain; charset=ISO-8859-1', 'latin1'],
    ['application/xml;charset="utf-16le"', 'utf16le'],
    ['text/plain; charset=klingon', 'utf8'],
  ] as const)('of type %s is decoded as %s', (contentType, encoding) => {
    expect(readableText({ bytes: new Uint8Array(Buffer.from('Größe', encoding)), contentType })).toBe('Größe');
  });

  it('shows its control characters', () => {
    expect(withVisibleControls('a\0\x1b\x85\t\r\n')).toBe('a\\x00\\x1b\\x85\t\r\n');
  });

  it('is indented as JSON.stringify does it', async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 5 }), (value) => {
        expect(indented(JSON.stringify(value))).toBe(JSON.stringify(value, undefined, 2));
      }),
    );
  });

  it('keeps long numbers, repeated names and their order', () => {
    expect(indented('{"2":9007199254740993,"1":1.50,"1":[]}')).toBe(
      '{\n  "2": 9007199254740993,\n  "1": 1.50,\n  "1": []\n}',
    );
  });

  it('is dumped in rows of 16 bytes', () => {
    expect(hexDump(bytesOf('0123456789abcdef\nA')).split('\n')[1]).toBe(`0010  ${'0a 41'.padEnd(47)}  .A`);
  });
});
