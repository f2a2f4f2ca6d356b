import { tmpdir } from 'node:os';
import { crc32 as native } from 'node:zlib';
import { expect, it } from 'vitest';
import { accelerateCrc32, crc32 } from '../core/base/checksum.ts';
import { NodeFileSystem } from './node-file-system.ts';

it("a store on Node's files uses native checksums, however it is opened", () => {
  accelerateCrc32(() => 0);
  new NodeFileSystem(tmpdir());
  const bytes = new Uint8Array(1000).fill(7);
  expect(crc32(bytes)).toBe(native(bytes));
});
