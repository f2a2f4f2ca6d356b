import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { checkWritable, type FileKind, writeWhole } from './write-whole.ts';

const kind: FileKind = { name: 'a number', isSecret: true, matches: (text) => Number.isInteger(JSON.parse(text)) };
let folder: string;
let path: string;
let warnings: string[];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'kv-whole-'));
  path = join(folder, 'file');
  warnings = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((line) => warnings.push(String(line)) > 0);
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true, force: true });
});

const write = (text: string): void => writeWhole([{ path, kind, text }]);
const mode = (): number => statSync(path).mode & 0o777;

it('a file is replaced, and only if its text changes', () => {
  write('1');
  const { ino } = statSync(path);
  write('1');
  expect(statSync(path).ino).toBe(ino);
  checkWritable({ path, kind });
  write('2');
  expect([readFileSync(path, 'utf8'), readdirSync(folder), mode(), warnings]).toEqual(['2', ['file'], 0o600, []]);
});

it.each(['', ' \n'])('the empty file %j is replaced', (text) => {
  writeFileSync(path, text);
  write('1');
  expect(readFileSync(path, 'utf8')).toBe('1');
});

it('no file is written if one of them is of another kind', () => {
  writeFileSync(path, 'a key');
  mkdirSync(join(folder, 'directory'));
  for (const name of ['file', 'directory']) {
    const files = ['new', name].map((each) => ({ path: join(folder, each), kind, text: '1' }));
    expect(() => writeWhole(files)).toThrow(`${join(folder, name)} is not a number, so it is not replaced`);
  }
  expect([readFileSync(path, 'utf8'), readdirSync(folder)]).toEqual(['a key', ['directory', 'file']]);
});

it('a secret stays readable for its group, and a warning says that it does not for all users', () => {
  write('1');
  chmodSync(path, 0o640);
  write('2');
  expect([mode(), warnings]).toEqual([0o640, []]);
  chmodSync(path, 0o644);
  write('3');
  expect([mode(), warnings]).toEqual([0o640, [expect.stringContaining('was readable for all users')]]);
});

const hasAclTools = spawnSync('setfacl', ['--version']).status === 0;
const run = (tool: string, argv: string[]): string => execFileSync(tool, argv, { encoding: 'utf8', stdio: 'pipe' });
const acl = (): string[] => run('getfacl', ['-cnp', path]).trim().split('\n');

it.runIf(hasAclTools)('a secret keeps its ACL, and its group still cannot read it (needs setfacl)', () => {
  write('1');
  run('setfacl', ['-m', 'user:1234:r', path]);
  write('2');
  expect([acl(), warnings]).toEqual([['user::rw-', 'user:1234:r--', 'group::---', 'mask::r--', 'other::---'], []]);
});

it.runIf(hasAclTools)('a secret gets no new reader from the default ACL of its directory (needs setfacl)', () => {
  write('1');
  chmodSync(path, 0o640);
  run('setfacl', ['-m', 'default:user:1234:r', folder]);
  write('2');
  expect([acl(), warnings]).toEqual([['user::rw-', 'group::r--', 'other::---'], []]);
});

it.runIf(process.getuid?.() === 0)('root leaves a file to the user whose it is (needs root)', () => {
  write('1');
  chownSync(path, 1234, 1235);
  write('2');
  expect(statSync(path)).toMatchObject({ uid: 1234, gid: 1235 });
});

it.runIf(process.getuid?.() === 0).each([
  [1234, 1235, 0o660, 'is no longer readable for group 1235'],
  [1236, 0, 0o660, 'no longer belongs to user 1236'],
])('another user who replaces a file of %i:%i is warned (needs root)', (uid, gid, before, warning) => {
  write('1');
  chownSync(folder, 1234, 0);
  chownSync(path, uid, gid);
  chmodSync(path, before);
  // That user may be unable to enter the directories above this one.
  const cwd = process.cwd();
  process.chdir(folder);
  process.seteuid?.(1234);
  try {
    writeWhole([{ path: 'file', kind, text: '2' }]);
  } finally {
    process.seteuid?.(0);
    process.chdir(cwd);
  }
  expect([mode(), warnings]).toEqual([gid === 0 ? 0o660 : 0o600, [expect.stringContaining(warning)]]);
});
