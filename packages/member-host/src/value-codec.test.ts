import { createHash } from 'node:crypto';
import { ZstdCodec } from '@kv/lsm-storage';
import { expect, it } from 'vitest';
import { ValueCodec } from './value-codec.ts';

const noise = (bytes: number): Buffer => createHash('shake256', { outputLength: bytes }).digest();
const numbers = Array.from(noise(768), (byte, at) => Number(Math.sin(byte + at).toFixed(9)));

it.each([
  ['base64', 1, Buffer.from(noise(7500).toString('base64'))],
  ['short base64', 1, Buffer.from(noise(150).toString('base64'))],
  ['an embedding in JSON', 1, Buffer.from(JSON.stringify(numbers))],
  ['random bytes', -1, noise(10_000)],
  ['random bytes that repeat', -1, Buffer.concat([noise(5000), noise(5000), Buffer.from('a'.repeat(99))])],
])('compresses %s at level %i, which the codec of the engine reads', (_, level, value) => {
  const compressed = new ValueCodec().compress(value);
  expect(compressed).toEqual(new ZstdCodec(level).compress(value));
  const read = Buffer.alloc(value.length);
  new ZstdCodec().decompress(compressed, read);
  expect(read).toEqual(value);
});
