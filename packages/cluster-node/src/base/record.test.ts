import { deflateSync, inflateSync } from 'node:zlib';
import { type Codec, noCodec } from '@kv/lsm-storage/core';
import { valueCodecs } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { noVersion, openRecord, packValue, unpackValue, valueRecords } from './record.ts';

const deflate: Codec = {
  id: 1,
  compress: (bytes) => deflateSync(bytes),
  decompress(bytes, into) {
    const value = inflateSync(bytes);
    into.set(value);
    return value.length;
  },
};
const document = new TextEncoder().encode(JSON.stringify(Array.from({ length: 500 }, (_, id) => ({ id, paid: true }))));
const shrinkingTo = (length: number): Codec => ({ ...deflate, compress: (bytes) => bytes.subarray(0, length) });

describe('the compression of a value', () => {
  it('stores a document in fewer bytes, and returns it unchanged', () => {
    const record = valueRecords({ contentType: 'application/json', value: document }, deflate)(noVersion);
    expect(record.value.length).toBeLessThan(document.length / 4);
    expect(openRecord(record, deflate, 0)).toMatchObject({
      meta: { codec: valueCodecs.plain, contentType: 'application/json', rawLength: document.length },
      value: document,
    });
  });

  it.each([
    { length: 127, compressed: 1, codec: valueCodecs.plain },
    { length: 128, compressed: 1, codec: deflate.id },
    { length: 800, compressed: 701, codec: valueCodecs.plain },
    { length: 800, compressed: 700, codec: deflate.id },
  ])('uses codec $codec for $length bytes that would shrink to $compressed', ({ length, compressed, codec }) => {
    const packed = packValue(document.subarray(0, length), shrinkingTo(compressed));
    expect(packed).toMatchObject({ codec, rawLength: length });
    expect(packed.bytes).toHaveLength(codec === valueCodecs.plain ? length : compressed);
  });

  it('refuses an unknown codec, and bytes that decompress to another length', () => {
    const packed = packValue(document, deflate);
    expect(() => unpackValue(packed, noCodec)).toThrow('stored with codec 1');
    expect(() => unpackValue({ ...packed, rawLength: document.length + 1 }, deflate)).toThrow('decompressed to');
  });
});
