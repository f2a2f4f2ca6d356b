import { expect, it } from 'vitest';
import { shell, useCluster } from '../../testing/shell.ts';

useCluster({ nodes: 1 });

const usage = async (options: string): Promise<unknown> => JSON.parse((await shell(`usage ${options} --json`)).out);

it.each([
  ['default', 3],
  ['strong', 3],
  ['siblings', 5],
])('kv usage counts the live values of keyspace %s, with all siblings', async (keyspace, bytes) => {
  for (const entry of ['t/a/1 x', 't/a/2 xx', 't/a/2 yy', 't/b:1 xxxxxxxx', 't/gone/1 x', 'u/1 x'])
    await shell(`put ${entry} -k ${keyspace}`);
  await shell(`delete t/gone/1 -k ${keyspace}`);
  expect(await usage(`--prefix t/ -k ${keyspace}`)).toEqual({
    keyspace,
    keys: 3,
    bytes: 8 + bytes,
    prefixes: [
      { prefix: 't/b:', keys: 1, bytes: 8 },
      { prefix: 't/a/', keys: 2, bytes },
    ],
    others: { prefixes: 0, keys: 0, bytes: 0 },
  });
});

it('kv usage escapes control characters, and adds up the prefixes beyond --limit', async () => {
  await shell(['put', 'odd/\u001B[2J\n/1', 'xxxx']);
  await shell(`put ${Buffer.from('odd/\xff/1', 'latin1').toString('base64url')} xxx --encoding base64url`);
  for (const key of ['odd/a/1', 'odd/b/1']) await shell(`put ${key} x`);
  expect((await shell('usage --prefix odd --depth 2 --limit 2')).out.split('\n')).toEqual([
    expect.stringMatching(/^prefix +keys +bytes$/),
    expect.stringMatching(/^"odd\/\\u001b\[2J\\n\/" +1 +4 bytes$/),
    expect.stringMatching(/^base64url:b2RkL_8v +1 +3 bytes$/),
    '2 more, which a higher --limit lists: 2 keys, 2 bytes',
    'in all: 4 keys, 9 bytes',
    '',
  ]);
  expect(await usage('--prefix odd/ --limit 2')).toMatchObject({
    prefixes: [{ prefix: 'odd/\u001B[2J\n/' }, { prefix: 'b2RkL_8v', encoding: 'base64url' }],
  });
});

it('kv usage reports 0 for a prefix without keys, and refuses a wildcard', async () => {
  expect(await shell('usage --prefix nobody/')).toMatchObject({ code: 0, out: 'in all: 0 keys, 0 bytes\n' });
  expect(await shell('usage --prefix t/*')).toMatchObject({
    code: 1,
    err: expect.stringContaining('no wildcards') as unknown,
  });
});
