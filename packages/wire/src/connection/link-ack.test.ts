import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeFrame } from '../frames/frame.ts';
import { encodeLinkAck, linkAckModulus, LinkAckReader } from './link-ack.ts';

const header = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };

it('an acknowledgement is a u32 with the highest bit set', () => {
  expect([...encodeLinkAck(0x01020304)]).toEqual([0x81, 2, 3, 4]);
});

it('the reader separates acknowledgements from frames, wherever the chunks end', async () => {
  const frame = fc.uint8Array().map((bytes) => encodeFrame(header, { type: 'padding', bytes }));
  const items = fc.array(fc.oneof(fc.nat(linkAckModulus - 1), frame));
  await fc.assert(
    fc.property(items, fc.integer({ min: 1, max: 50 }), (sent, chunkBytes) => {
      const stream = Uint8Array.from(
        sent.flatMap((item) => [...(typeof item === 'number' ? encodeLinkAck(item) : item)]),
      );
      const seen: (number | string)[] = [];
      const reader = new LinkAckReader();
      for (let at = 0; at < stream.length; at += chunkBytes) {
        const chunk = stream.subarray(at, at + chunkBytes);
        reader.push(
          chunk,
          (count) => seen.push(`ack ${count}`),
          (piece) => seen.push(...piece),
        );
      }
      expect(seen).toEqual(
        sent.flatMap<number | string>((item) => (typeof item === 'number' ? `ack ${item}` : [...item])),
      );
    }),
  );
});
