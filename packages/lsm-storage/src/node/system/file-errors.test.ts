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

it.each([
  Object.assign(new Error('The module was compiled against a different Node.js version'), {
    code: 'ERR_DLOPEN_FAILED',
  }),
  new Error('Could not locate the bindings file. Tried:\n → build/better_sqlite3.node'),
])('a SQLite that is not compiled for this Node is named, and no file of the data: %s', (cause) => {
  const { message } = fileError(cause, 'opening /data/manifest.db');
  expect(message).toMatch(
    /^better-sqlite3 is not compiled for Node \d+\.\d+\.\d+ on .*: run npm rebuild better-sqlite3$/,
  );
});
