import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { commandNames } from './table.ts';

it('the reference lists exactly the supported commands', () => {
  const page = readFileSync(new URL('../../../../docs/reference/redis.md', import.meta.url), 'utf8');
  const section = page.split('\n## ').find((text) => text.startsWith('Commands\n')) ?? '';
  const firstCells = [...section.matchAll(/^\| (`[^|]+)\|/gm)].map(([, cell = '']) => cell).join('');
  const listed = [...firstCells.matchAll(/`([A-Z_]+)`/g)].map(([, name = '']) => name.toLowerCase());
  expect(listed.toSorted()).toEqual(commandNames.toSorted());
});
