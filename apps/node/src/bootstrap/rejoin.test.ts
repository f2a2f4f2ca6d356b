import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { successorOf } from '../security/successor.ts';
import { prepareRejoin, prepareRemovedFolders } from './rejoin.ts';

const formerly = '01234567-89ab-cdef-0123-456789abcdef';

it('prepareRejoin finishes a move that release 0.4.0 began, and never sets the files of the new member aside', async () => {
  const data = mkdtempSync(join(tmpdir(), 'kv-rejoin-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  const aside = `removed-${formerly}`;
  mkdirSync(join(data, aside));
  for (const name of [`${aside}/0000000001.run`, 'identity.json', 'node.log']) writeFileSync(join(data, name), '');
  const stored = `{ "formerly": "${formerly}", "address": "c:7400", "members": ["a:7400"], "isSetAside": false }`;
  writeFileSync(join(data, 'rejoin.json'), stored);

  expect(await prepareRejoin(data)).toMatchObject({ formerly, address: 'c:7400', members: ['a:7400'] });
  writeFileSync(join(data, '0000000002.run'), '');
  await prepareRejoin(data);
  expect(readdirSync(data).sort()).toEqual(['0000000002.run', 'node.log', 'rejoin.json', aside]);
  expect(readdirSync(join(data, aside)).sort()).toEqual(['0000000001.run', 'identity.json']);
});

it('prepareRemovedFolders finishes an interrupted deletion, and delete() removes a folder with its subdirectories', async () => {
  const data = mkdtempSync(join(tmpdir(), 'kv-rejoin-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  for (const name of [`removed-${formerly}`, `removed-${successorOf(formerly)}.deleting`]) {
    mkdirSync(join(data, name, 'checkpoints'), { recursive: true });
    writeFileSync(join(data, name, 'manifest.db'), '');
  }
  const folders = await prepareRemovedFolders(data, { warn: (event) => expect.unreachable(event) });
  expect(folders).toMatchObject([{ member: formerly }]);
  expect(readdirSync(data)).toEqual([`removed-${formerly}`]);
  await folders[0]?.delete?.();
  expect(readdirSync(data)).toEqual([]);
});

it('successorOf derives the same new id as release 0.4.0', () => {
  expect(successorOf(formerly)).toBe('2d7c897a-4d60-787d-b552-8ed91a68eb5b');
});
