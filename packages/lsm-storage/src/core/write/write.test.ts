import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { copyOperation } from './write.ts';

it('a waiting write keeps its bytes if the caller reuses a buffer of another realm, as in Jest', () => {
  const key = runInNewContext('Uint8Array.of(1)') as Uint8Array;
  const copy = copyOperation({ type: 'delete', key });
  key[0] = 2;
  expect(copy).toEqual({ type: 'delete', key: Uint8Array.of(1) });
});
