import { describe, expect, it } from 'vitest';
import { decodeTakingRecord, encodeTakingRecord } from '../index.ts';

describe('what is kept of a takeover', () => {
  it('comes back as it was stored, in frozen bytes', () => {
    const bytes = encodeTakingRecord({ since: 7, state: 'taken' });
    expect(Buffer.from(bytes).toString('hex')).toBe('01' + '0000000000000007' + '03');
    expect(decodeTakingRecord(bytes)).toStrictEqual({ since: 7, state: 'taken' });
  });

  it('of a later layout is refused as such, and anything else as malformed', () => {
    expect(() => decodeTakingRecord(Uint8Array.of(2))).toThrow('needed a taking record of layout 1, got layout 2');
    expect(() => decodeTakingRecord(Uint8Array.of(1, 0))).toThrow(
      expect.objectContaining({ code: 'MALFORMED' }) as Error,
    );
  });
});
