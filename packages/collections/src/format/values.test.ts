import { expect, it } from 'vitest';
import { fromJson, toJson } from './values.ts';

it.each(['__proto__', 'constructor', '$date'])('a field named %s comes back as a field', (name) => {
  const value = { [name]: { admin: true } };
  const read = fromJson(JSON.parse(JSON.stringify(toJson(value))));
  expect(Object.entries(read as object)).toEqual([[name, { admin: true }]]);
  expect(Object.getPrototypeOf(read)).toBe(Object.prototype);
});
