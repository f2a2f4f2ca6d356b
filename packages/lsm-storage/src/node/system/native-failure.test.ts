import { expect, it } from 'vitest';
import { openSqlite } from '../sqlite/open-sqlite.ts';
import { fileError } from './file-errors.ts';
import { isLoadFailure, nativeFailure } from './native-failure.ts';

const dlopen = (message: string) => Object.assign(new Error(message), { code: 'ERR_DLOPEN_FAILED' });

it.each([
  [
    'a different Node.js version',
    'npm rebuild',
    dlopen('The module\nwas compiled against a different Node.js version'),
  ],
  ['the bindings file.)', 'pnpm approve-builds', new Error('Could not locate the bindings file. Tried:\n → a.node')],
  ['GLIBC_2.34', 'to version 12', dlopen("/lib/libc.so.6: version `GLIBC_2.34' not found")],
])('one line names the cause "%s" and the remedy "%s", and no data file', (reason, remedy, cause) => {
  expect(isLoadFailure(cause)).toBe(true);
  const { message } = fileError(nativeFailure('better-sqlite3', cause), 'opening manifest.db');
  expect(message).toMatch(/^the native module better-sqlite3 does not load .*$/);
  expect(message).toContain(reason);
  expect(message).toContain(remedy);
});

it('opening a database tells a missing binary from a missing file', () => {
  const options = { readonly: false, nativeBinding: 'missing.node' };
  expect(() => openSqlite(':memory:', options)).toThrow(/does not load \(Cannot find module .*allowScripts/);
  expect(() => openSqlite('missing.db', { readonly: true })).toThrow('unable to open database file');
});
