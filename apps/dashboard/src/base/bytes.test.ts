import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { bytesOf, fromBase64, showKey, toBase64url } from './bytes.ts';
import { linkTo, parseRoute } from './route.ts';

describe('a key', () => {
  it('keeps its bytes in a request and in a link', { tags: 'thorough' }, async () => {
    const keys = fc.oneof(fc.uint8Array({ minLength: 1 }), fc.string({ unit: 'binary', minLength: 1 }).map(bytesOf));
    await fc.assert(
      fc.property(keys, (bytes) => {
        const key = new Uint8Array(bytes);
        expect(toBase64url(key)).toBe(Buffer.from(key).toString('base64url'));
        expect(fromBase64(toBase64url(key))).toEqual(key);
        expect(parseRoute(new URL(linkTo({ view: 'keys', key }), 'http://localhost').hash).key).toEqual(key);
      }),
    );
  });

  it('is shown with its invisible characters escaped', () => {
    expect(showKey(bytesOf('größe\n\u202eé'))).toBe('größe\\x0a\\u{202e}é');
    expect([' ', ' a b', 'a b '].map(bytesOf).map(showKey)).toEqual(['\\x20', '\\x20a b', 'a b\\x20']);
    expect(showKey(Uint8Array.of(0x61, 0xff, 0))).toBe('a\\xff\\x00');
  });

  it('keeps the joiners of emoji and of Persian, and shows those between Latin letters', () => {
    for (const key of ['👩🏽\u200d💻', 'می\u200cروم']) expect(showKey(bytesOf(key))).toBe(key);
    expect(showKey(bytesOf('a\u200db'))).toBe('a\\u{200d}b');
  });

  it('is left out if its link is damaged', () => {
    expect(parseRoute('#/keys?key64=%25').key).toBeUndefined();
  });
});
