import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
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
])('nativeFailure names the cause "%s" and the remedy "%s", and no data file', (reason, remedy, cause) => {
  expect(isLoadFailure(cause)).toBe(true);
  const { message } = fileError(nativeFailure('better-sqlite3', cause), 'opening manifest.db');
  expect(message).toMatch(/^the native module better-sqlite3 does not load .*$/);
  expect(message).toContain(reason);
  expect(message).toContain(remedy);
});

it.each([
  ['better-sqlite3', 'a different Node.js version', 'npm rebuild'],
  ['better-sqlite3', 'GLIBC_2.34', 'npm install'],
  ['zstd-napi', 'GLIBC_2.34', 'npm rebuild'],
] as const)('the remedy for %s and "%s" fits a global installation', (name, reason, command) => {
  const { message } = nativeFailure(name, dlopen(reason), 'file:///opt/my%20node/lib/node_modules/kv/dist/cli/node.js');
  expect(message).toContain(`${command} --global --prefix "/opt/my node/" --allow-scripts=better-sqlite3,zstd-napi`);
  expect(message).not.toContain('npm pkg');
});

it('a project in a directory named lib does not count as a global installation', () => {
  const folder = mkdtempSync(join(tmpdir(), 'kv-project-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, 'lib'));
  writeFileSync(join(folder, 'lib/package.json'), '{}');
  const { href } = pathToFileURL(join(folder, 'lib/node_modules/kv/dist/cli/node.js'));
  expect(nativeFailure('zstd-napi', dlopen('invalid ELF header'), href).message).toContain('npm pkg set');
});

it('openSqlite distinguishes a missing native binary from a missing database file', () => {
  const options = { readonly: false, nativeBinding: 'missing.node' };
  expect(() => openSqlite(':memory:', options)).toThrow(/does not load \(Cannot find module .*allowScripts/);
  expect(() => openSqlite('missing.db', { readonly: true })).toThrow('unable to open database file');
});
