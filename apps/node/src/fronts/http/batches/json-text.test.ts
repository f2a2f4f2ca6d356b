import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { eachItem, type JsonPath, quoteValuesAt } from './json-text.ts';

const path = ['items', eachItem, 'value'] as const;

function valuesIn(text: string, at: JsonPath = path): unknown {
  const { items } = JSON.parse(quoteValuesAt(at, text)) as { items: { value: unknown }[] };
  return items.map(({ value }) => value);
}

describe('quoteValuesAt', () => {
  it('preserves the text of each value, with all digits and whitespace', () => {
    const values = [
      '1318796827993409899',
      '1.10',
      '1e400',
      '-0',
      '{ "a" : [1.0 , "]}\\"" ] }',
      '"\\ud800"',
      'null',
      '[]',
    ];
    const text = `{"other": {"value": 1.10}, "items": [${values.map((value) => `{"x": "\\\\", "value": ${value} }`).join(' ,\n')}] }`;
    expect(valuesIn(text)).toEqual(values);
  });

  it('handles values nested 100,000 levels deep', () => {
    const deep = '['.repeat(100_000) + ']'.repeat(100_000);
    expect(valuesIn(`{"items":[{"value":${deep}}]}`)).toEqual([deep]);
  });

  it('decodes escapes in property names, and uses the last duplicate, like JSON.parse', () => {
    expect(valuesIn('{"items":[0],"it\\u0065ms":[{"value":1,"v\\u0061lue":{"value":2}}]}')).toEqual(['{"value":2}']);
  });

  it('changes only the values at the path, in any JSON document', async () => {
    const any = fc.jsonValue();
    const item = fc.oneof(any, fc.record({ b: any, c: any }), fc.record({ c: any }));
    const document = fc.oneof(any, fc.record({ a: fc.oneof(any, fc.array(item)), c: any }));
    await fc.assert(
      fc.property(document, fc.constantFrom('', '\t'), (value, indent) => {
        const quoted = quoteValuesAt(['a', eachItem, 'b'], JSON.stringify(value, undefined, indent));
        expect(parsedAt(JSON.parse(quoted))).toEqual(JSON.parse(JSON.stringify(value)));
      }),
      { seed: 15, numRuns: 300 },
    );
  });
});

/** Returns the document with the JSON text at `a[].b` parsed again. */
function parsedAt(document: unknown): unknown {
  if (!isObject(document) || !Array.isArray(document['a'])) return document;
  const items = document['a'].map((item: unknown) => {
    return isObject(item) && 'b' in item ? { ...item, b: JSON.parse(item['b'] as string) as unknown } : item;
  });
  return { ...document, a: items };
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
