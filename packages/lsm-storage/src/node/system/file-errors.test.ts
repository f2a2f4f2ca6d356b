import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { manifestError } from '../sqlite/sqlite-manifest.ts';
import { fileError } from './file-errors.ts';

it('a failed call is reported with its action, and the code of the system', () => {
  const cause = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  expect(fileError(cause, 'writing x')).toMatchObject({
    code: 'DISK_FULL',
    message: 'writing x failed: ENOSPC',
    cause,
  });
});

it('a failure is known by its code, also where a test runner gives each file an `Error` of its own', () => {
  const thrown = "Object.assign(new Error('why'), { code })";
  expect(fileError(runInNewContext(thrown, { code: 'ENOENT' }), 'reading x').code).toBe('NOT_FOUND');
  expect(manifestError(runInNewContext(thrown, { code: 'SQLITE_BUSY' }))).toMatchObject({ code: 'LOCKED' });
});
