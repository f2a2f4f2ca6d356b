import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { manifestError } from '../sqlite/sqlite-manifest.ts';
import { fileError } from './file-errors.ts';

it("fileError names the failed action and the system's error code", () => {
  const cause = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  expect(fileError(cause, 'writing x')).toMatchObject({
    code: 'DISK_FULL',
    message: 'writing x failed: ENOSPC',
    cause,
  });
});

it('fileError and manifestError recognise an error by its code, even if its `Error` class is from another realm', () => {
  const thrown = "Object.assign(new Error('why'), { code })";
  expect(fileError(runInNewContext(thrown, { code: 'ENOENT' }), 'reading x').code).toBe('NOT_FOUND');
  expect(manifestError(runInNewContext(thrown, { code: 'SQLITE_BUSY' }))).toMatchObject({ code: 'LOCKED' });
});
