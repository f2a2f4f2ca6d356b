import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeUtf8 } from './utf8.ts';

it('encodeUtf8 matches TextEncoder for short and long text', async () => {
  const ascii = fc.string({ unit: 'binary-ascii', maxLength: 70, size: 'max' });
  await fc.assert(
    fc.property(ascii, fc.constantFrom('', '\x7f', '\x80', 'é', '€', '😀'), (start, end) => {
      expect(encodeUtf8(start + end)).toEqual(new TextEncoder().encode(start + end));
    }),
  );
});
