import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { codeOf } from '../../testing/store.ts';
import { temporaryDirectory } from '../testing/temporary-directory.ts';
import { linkOrCopy } from './link-or-copy.ts';

const noLinks = (): Promise<never> => Promise.reject(Object.assign(new Error('no links'), { code: 'EPERM' }));

it.each([
  ['links a file', undefined, true],
  ['copies it where there are no links', noLinks, false],
])('linkOrCopy %s, and never overwrites the target', async (_, makeLink, same) => {
  await using directory = await temporaryDirectory();
  const [from, to] = [join(directory.path, 'from'), join(directory.path, 'to')];
  expect(await codeOf(() => linkOrCopy(from, to, makeLink))).toBe('ENOENT');
  await writeFile(from, 'content');
  await linkOrCopy(from, to, makeLink);
  expect((await stat(from)).ino === (await stat(to)).ino).toBe(same);
  await writeFile(from, 'other');
  expect(await codeOf(() => linkOrCopy(from, to, makeLink))).toBe('EEXIST');
  expect(await readFile(to, 'utf8')).toBe(same ? 'other' : 'content');
});
