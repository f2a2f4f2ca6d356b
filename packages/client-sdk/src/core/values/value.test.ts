import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import { KvError } from './errors.ts';
import { encodeKey } from './key.ts';
import { decodeValue, encodeValue } from './value.ts';

function sharedBytes(...bytes: number[]): SharedArrayBuffer {
  const shared = new SharedArrayBuffer(bytes.length);
  new Uint8Array(shared).set(bytes);
  return shared;
}

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

function codeOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof KvError) return error.code;
    throw error;
  }
  return 'none';
}

describe('values', () => {
  it.each([
    [Uint8Array.of(0, 255), 'application/octet-stream', Uint8Array.of(0, 255)],
    ['héllo', 'text/plain; charset=utf-8', utf8('héllo')],
    ['', 'text/plain; charset=utf-8', utf8('')],
    [{ a: [1, null] }, 'application/json', utf8('{"a":[1,null]}')],
    [null, 'application/json', utf8('null')],
    [false, 'application/json', utf8('false')],
    [7, 'application/json', utf8('7')],
    [{ a: -0 }, 'application/json', utf8('{"a":-0}')],
  ])('%j is stored as %s', (value, contentType, bytes) => {
    expect(encodeValue(value)).toEqual({ contentType, bytes });
    expect(decodeValue(contentType, bytes)).toEqual(value);
  });

  it('survive encodeValue and decodeValue unchanged', { tags: 'thorough' }, async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.jsonValue(), fc.string({ unit: 'binary' }), fc.uint8Array()), (value) => {
        const { contentType, bytes } = encodeValue(value);
        expect(decodeValue(contentType, bytes)).toEqual(value);
      }),
    );
  });

  it.each([
    ['application/json; charset=utf-8', '{"a":1}', { a: 1 }],
    ['Application/JSON', '[]', []],
    ['application/problem+json', '{}', {}],
    ['text/html', '<p>', '<p>'],
    ['text/csv;charset="UTF-8"', 'a,b', 'a,b'],
    ['text/plain; charset=us-ascii', 'a', 'a'],
    ['text/plain', '\uFEFFa', '\uFEFFa'],
  ])('that other clients stored as %s are decoded from %j', (contentType, stored, value) => {
    expect(decodeValue(contentType, utf8(stored))).toEqual(value);
  });

  it.each(['application/octet-stream', 'image/png', '', 'text/plain; charset=latin1', 'application/jsonp'])(
    'stored as %j stay bytes',
    (contentType) => {
      expect(decodeValue(contentType, Uint8Array.of(0xe9))).toEqual(Uint8Array.of(0xe9));
    },
  );

  it('that do not match their content type fail with UNDECODABLE_VALUE', () => {
    for (const contentType of ['application/json', 'text/plain']) {
      expect(codeOf(() => decodeValue(contentType, Uint8Array.of(0xff)))).toBe('UNDECODABLE_VALUE');
    }
  });

  it.each([
    ['an ArrayBuffer', Uint8Array.of(1, 2, 3).buffer],
    ['a SharedArrayBuffer', sharedBytes(1, 2, 3)],
    ['a part of a DataView', new DataView(Uint8Array.of(0, 1, 2, 3, 4).buffer, 1, 3)],
    ['a Buffer', Buffer.from([1, 2, 3])],
    ['an Int8Array', Int8Array.of(1, 2, 3)],
    ['an ArrayBuffer of another realm', runInNewContext('new Uint8Array([1, 2, 3]).buffer')],
  ])('that are %s are stored as their bytes', (_kind, value) => {
    expect(encodeValue(value)).toEqual({ contentType: 'application/octet-stream', bytes: Uint8Array.of(1, 2, 3) });
  });

  it('are copied when they are encoded, and so are keys', () => {
    const buffer = Buffer.from('first');
    const { bytes } = encodeValue(buffer);
    const key = encodeKey(buffer);
    buffer.write('later');
    expect([bytes, key]).toEqual([utf8('first'), utf8('first')]);
  });

  it('with a detached buffer are refused instead of stored as empty', () => {
    const view = Uint8Array.of(1, 2, 3);
    structuredClone(view, { transfer: [view.buffer] });
    for (const value of [view, view.buffer]) expect(codeOf(() => encodeValue(value))).toBe('INVALID_VALUE');
  });

  it('are refused if they are ill-formed text, or larger than a frame', () => {
    expect(codeOf(() => encodeValue('x\ud800'))).toBe('INVALID_VALUE');
    expect(codeOf(() => encodeValue(new Uint8Array(4 * 1024 * 1024)))).toBe('VALUE_TOO_LARGE');
    expect(() => encodeValue(new Uint8Array(5 * 2 ** 20))).toThrow(/at most 1048576 bytes .*, got 5242880$/);
  });

  it('can be stored with a custom content type, but not with an invalid content type', () => {
    expect(encodeValue('<p>', { contentType: 'text/html' }).contentType).toBe('text/html');
    for (const contentType of ['', 'é', 'a\nb', 'x'.repeat(129)]) {
      expect(codeOf(() => encodeValue('x', { contentType }))).toBe('INVALID_CONTENT_TYPE');
    }
  });
});

describe('keys', () => {
  it('are well-formed text or bytes, with 1 to 4096 bytes', () => {
    expect(encodeKey('é')).toEqual(utf8('é'));
    expect(encodeKey(Uint8Array.of(0xff, 0))).toEqual(Uint8Array.of(0xff, 0));
    expect(encodeKey('👍'.repeat(1024))).toHaveLength(4096);
    expect(codeOf(() => encodeKey('👍'.repeat(1024) + 'x'))).toBe('KEY_TOO_LONG');
    expect(codeOf(() => encodeKey(new Uint8Array(0)))).toBe('KEY_EMPTY');
    for (const key of ['\ud83d', 'a\udc4d', '\udc4d\ud83d']) expect(codeOf(() => encodeKey(key))).toBe('KEY_INVALID');
  });

  it('that differ as text also differ as bytes', async () => {
    const text = fc.string({ unit: 'binary', minLength: 1 });
    await fc.assert(
      fc.property(text, text, (a, b) => {
        expect(a === b).toBe(Buffer.compare(encodeKey(a), encodeKey(b)) === 0);
      }),
    );
  });
});
