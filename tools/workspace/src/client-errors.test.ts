import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from './repository.ts';

const read = (path: string) => readFileSync(join(root, path), 'utf8');
const codesIn = (text: string) => text.match(/\b[A-Z][A-Z_]+\b/g)?.sort();

it('docs/reference/client-errors.md explains each error code of the client once', () => {
  const [, union = ''] =
    /export type KvErrorCode =([^;]+);/.exec(read('packages/client-sdk/src/core/values/errors.ts')) ?? [];
  const firstColumn = read('docs/reference/client-errors.md').match(/^\| `[^|]+/gm) ?? [];
  expect(codesIn(union)).toContain('WRITE_UNKNOWN');
  expect(codesIn(firstColumn.join())).toEqual(codesIn(union));
});
