import { describe, expect, it } from 'vitest';
import { hashTag } from './hash-tag.ts';
import { murmur3 } from './hash.ts';
import { tokenOf } from './token.ts';

const text = (key: string): string => new TextDecoder().decode(hashTag(new TextEncoder().encode(key)));

/** The examples of the Redis Cluster specification, "Hash tags". */
describe('hash tags', () => {
  it.each([
    ['{user1000}.following', 'user1000'],
    ['foo{}{bar}', 'foo{}{bar}'],
    ['foo{{bar}}zap', '{bar'],
    ['foo{bar}{zap}', 'bar'],
    ['foo}bar{zap', 'foo}bar{zap'],
    ['no tag', 'no tag'],
    ['', ''],
  ])('the key %j is hashed as %j', (key, tag) => {
    expect(text(key)).toBe(tag);
    expect(tokenOf(key)).toBe(murmur3(new TextEncoder().encode(tag)));
  });

  it('puts keys with the same tag on the same token, as text and as bytes', () => {
    expect(tokenOf('{user1000}.following')).toBe(tokenOf('{user1000}.followers'));
    expect(tokenOf(new TextEncoder().encode('ключ{é}'))).toBe(tokenOf('é'));
  });

  it('tokenOf() accepts a custom hash, and converts its result to a uint32', () => {
    expect(tokenOf('abc', (bytes) => -bytes.length)).toBe(2 ** 32 - 3);
  });
});
