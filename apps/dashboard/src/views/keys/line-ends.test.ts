import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { applyEdit, withPlainLineEnds } from './line-ends.ts';

const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units) });
const stored = textOf('a', 'b', '\n', '\r\n', '\r', '\uFEFF');

it('keeps all bytes around an insertion', async () => {
  await fc.assert(
    fc.property(stored, stored, (before, after) => {
      const text = `${before}.${after}`;
      expect(applyEdit(text, withPlainLineEnds(text).replace('.', '.x'))).toBe(`${before}.x${after}`);
    }),
    { seed: 1 },
  );
});

it('stores the text that the user sees', async () => {
  await fc.assert(
    fc.property(stored, textOf('a', 'b', '\n'), (text, typed) => {
      expect(withPlainLineEnds(applyEdit(text, typed))).toBe(typed);
    }),
    { seed: 1, numRuns: 1000 },
  );
});

it.each([
  ['a\r\nb\nc\r', 'A\nb\nC\n', 'A\r\nb\nC\r'],
  ['a\r\nb\nc\r', 'a\nnew\nb\nc\n', 'a\r\nnew\nb\nc\r'],
  ['a\r\nb\nc\r', 'a\nc\n', 'a\r\nc\r'],
  ['a\r\nb', 'a\nb\nc', 'a\r\nb\r\nc'],
  ['', 'a\nb', 'a\nb'],
])('edits %j to %j', (text, typed, result) => {
  expect(applyEdit(text, typed)).toBe(result);
});
