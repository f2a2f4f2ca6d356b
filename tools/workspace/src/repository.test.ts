import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { listPackageFolders } from './repository.ts';

it("Finder's file is no package", () => {
  const workspace = mkdtempSync(join(tmpdir(), 'kv-packages-'));
  onTestFinished(() => rmSync(workspace, { recursive: true }));
  mkdirSync(join(workspace, 'packages/wire'), { recursive: true });
  for (const file of ['.DS_Store', 'wire/package.json']) writeFileSync(join(workspace, 'packages', file), '{}');
  expect(listPackageFolders(workspace)).toEqual(['wire']);
});
