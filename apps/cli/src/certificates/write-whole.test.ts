import { chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { writeWhole } from './write-whole.ts';

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'kv-whole-'))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

it('a file is replaced, and only if its text changes', () => {
  const path = join(folder, 'file');
  writeWhole(path, 'one');
  const { ino } = statSync(path);
  writeWhole(path, 'one');
  expect(statSync(path).ino).toBe(ino);
  writeWhole(path, 'two');
  expect([readFileSync(path, 'utf8'), readdirSync(folder)]).toEqual(['two', ['file']]);
});

it.runIf(process.getuid?.() === 0)('root leaves a file to the user whose it is (needs root)', () => {
  const path = join(folder, 'certificate.key');
  writeFileSync(path, 'old');
  chownSync(path, 1234, 1235);
  writeWhole(path, 'new', 0o600);
  expect(statSync(path)).toMatchObject({ uid: 1234, gid: 1235 });
});
