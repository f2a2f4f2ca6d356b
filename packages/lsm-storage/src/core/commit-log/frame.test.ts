import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { concatBytes } from '../base/bytes.ts';
import { bodyIsIntact, decodeFrameHeader, encodeSeal, finishGroup, FRAME_HEADER_BYTES } from './frame.ts';

/** Builds a frame from body parts. As in a memtable, the first part starts with room for the header. */
function frameOf(
  body: readonly Uint8Array[],
  segment: number,
  position: number,
  firstSequence = 100,
  entries = 1,
): Uint8Array {
  const [first = new Uint8Array(0), ...rest] = body;
  const parts = [concatBytes([new Uint8Array(FRAME_HEADER_BYTES), first]), ...rest];
  const length = finishGroup(parts, { segment, position, firstSequence, entries });
  const frame = concatBytes(parts);
  expect(length).toBe(frame.length);
  return frame;
}

/** Decodes the body of a frame. Returns `undefined` if the frame is invalid for this segment and position. */
function decode(frame: Uint8Array, segment: number, position: number): Uint8Array | undefined {
  const header = decodeFrameHeader(frame, 0, segment, position);
  if (header === undefined) return undefined;
  const body = frame.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + header.bodyLength);
  return bodyIsIntact(header, body, segment, position) ? body : undefined;
}

const BODY = [Uint8Array.of(1, 2, 3), Uint8Array.of(4, 5, 6)];

describe('frame', () => {
  it('round-trips a body that is given in any number of parts', async () => {
    const parts = fc.array(fc.uint8Array({ maxLength: 40 }), { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(parts, fc.nat(1000), fc.nat(2 ** 31), (body, segment, position) => {
        expect(decode(frameOf(body, segment, position), segment, position)).toEqual(concatBytes(body));
      }),
    );
  });

  it('keeps sequences beyond 2^32, and the number of entries', () => {
    const header = decodeFrameHeader(frameOf(BODY, 1, 0, 2 ** 40 + 3, 70_000), 0, 1, 0);
    expect(header).toMatchObject({ kind: 'group', firstSequence: 2 ** 40 + 3, entries: 70_000, bodyLength: 6 });
  });

  it('is valid only at its own segment and position', () => {
    const frame = frameOf(BODY, 3, 64);
    expect(decode(frame, 3, 64)).toHaveLength(6);
    expect(decode(frame, 3, 65)).toBeUndefined();
    expect(decode(frame, 4, 64)).toBeUndefined();
  });

  it('fails to decode after any single-bit flip', () => {
    const frame = frameOf(BODY, 3, 64);
    for (let bit = 0; bit < frame.length * 8; bit++) {
      const damaged = new Uint8Array(frame);
      damaged[bit >> 3] = (damaged[bit >> 3] as number) ^ (1 << (bit & 7));
      expect(decode(damaged, 3, 64)).toBeUndefined();
    }
  });

  it('fails to decode after any truncation', () => {
    const frame = frameOf(BODY, 3, 64);
    for (let length = 0; length < frame.length; length++) {
      expect(decode(frame.subarray(0, length), 3, 64)).toBeUndefined();
    }
  });

  it('encodeSeal produces an empty frame of kind seal that carries the next sequence', () => {
    const header = decodeFrameHeader(encodeSeal(2, 24, 8), 0, 2, 24);
    expect(header).toMatchObject({ kind: 'seal', firstSequence: 8, entries: 0, bodyLength: 0 });
  });
});
