import fc from 'fast-check';
import { expect, it } from 'vitest';
import { textOf } from '../protocol/reply.ts';
import type { Entry } from '../store/store.ts';
import { withDeadline } from './entries.ts';
import { Hash, hashContentType, hashEntry } from './hash.ts';

const text = fc.oneof(
  fc.constantFrom('', 'a', 'b', '7', '__proto__', '"\\\n', '\0', '\0AA==', '\xc3\xa9', '\xef\xbb\xbfa', '\xff'),
  fc.uint8Array({ maxLength: 6 }).map(textOf),
);

it('stores text as text, and other bytes in base64', () => {
  const { value } = hashEntry([
    ['name', 'Zo\xc3\xab'],
    ['\xff', '\0'],
  ]);
  expect(Buffer.from(value).toString()).toBe('{"name":"Zoë","\\u0000/w==":"\\u0000AA=="}');
});

it('keeps every entry as it was made, and knows its size, whichever entry is changed or read next', () => {
  const step = fc.record({
    back: fc.nat(3),
    changes: fc.array(fc.tuple(text, fc.option(text, { nil: undefined })), { maxLength: 3 }),
    then: fc.constantFrom('nothing', 'expire', 'measure'),
  });
  const property = fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
    const made: [Entry | undefined, Map<string, string>][] = [[undefined, new Map<string, string>()]];
    for (const { back, changes, then } of steps) {
      const [base, before] = made.at(-1 - back) ?? made[0]!;
      const fields = new Map(before);
      for (const [field, value] of changes) {
        if (value === undefined) fields.delete(field);
        else fields.set(field, value);
      }
      const { length } = hashEntry(fields).value;
      if (fields.size > 0) expect(() => new Hash(base).with(changes, length - 1)).toThrow(/exceeds/);
      const entry = new Hash(base).with(changes, length);
      if (then === 'measure') expect(entry?.value.length ?? 2).toBe(length);
      made.push([entry && then === 'expire' ? withDeadline(entry, 5) : entry, fields]);
    }
    for (const [entry, fields] of made) {
      expect(entry === undefined).toBe(fields.size === 0);
      expect(new Map(new Hash(entry).pairs())).toEqual(fields);
      expect(new Map(new Hash(structuredClone(entry)).pairs())).toEqual(fields);
    }
  });
  fc.assert(property, { numRuns: 100, seed: 1 });
});

it.each(['{"a":1}', '["a"]', 'null', '{"a"', '{"a":"\xff"}'])('refuses %j as the value of a hash', (json) => {
  const entry = { value: Buffer.from(json, 'latin1'), contentType: hashContentType };
  expect(() => new Hash(entry)).toThrow('is not a JSON object of strings');
});
