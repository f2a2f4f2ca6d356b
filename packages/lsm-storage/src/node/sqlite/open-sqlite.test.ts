import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, it, onTestFinished } from 'vitest';
import { openSqlite } from './open-sqlite.ts';

it('openSqlite refuses better-sqlite3 12, and says how to remove the pin', () => {
  const explain = Object.getOwnPropertyDescriptor(Database.prototype, 'explain')!;
  Reflect.deleteProperty(Database.prototype, 'explain');
  onTestFinished(() => void Object.defineProperty(Database.prototype, 'explain', explain));
  expect(() => openSqlite(':memory:')).toThrow('must have version 13 or later: remove it from the overrides');
});

it('open-sqlite.ts is the only module that imports better-sqlite3', () => {
  const sources = join(import.meta.dirname, '../..');
  const importers = readdirSync(sources, { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.test)\.ts$/.test(file))
    .filter((file) => readFileSync(join(sources, file), 'utf8').includes("from 'better-sqlite3'"));
  expect(importers).toEqual(['node/sqlite/open-sqlite.ts']);
});
