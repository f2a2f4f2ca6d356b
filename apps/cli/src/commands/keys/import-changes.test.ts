/** Imports that delete keys, or that find only expired records. */
// @module-tag thorough
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shell, useCluster } from '../../testing/shell.ts';

const cluster = useCluster({ nodes: 1 });

function file(name: string, ...records: object[]): string {
  writeFileSync(join(cluster().folder, name), records.map((record) => JSON.stringify(record)).join('\n'));
  return join(cluster().folder, name);
}

const item = (id: string, more: object = {}) => ({ id: { S: id }, ...more });
const change = (micros: number, id: string, image?: object) => ({
  Metadata: { WriteTimestampMicros: { N: String(micros) } },
  Keys: item(id),
  ...(image && { NewImage: item(id, image) }),
});

it.each(['default', 'strong', 'siblings'])(
  'kv import applies a full DynamoDB export and its incremental exports, in any order, to keyspace %s',
  async (name) => {
    const full = file('full', ...['stays', 'grows', 'leaves', 'lapses'].map((id) => ({ Item: item(id) })));
    const lapsed = { ttl: { N: String(Math.floor(Date.now() / 1000) - 60) } };
    const monday = file(
      'monday',
      change(1, 'grows', { n: { N: '1' } }),
      change(1, 'visits', {}),
      change(1, 'lapses', lapsed),
    );
    const tuesday = file('tuesday', change(2, 'grows', { n: { N: '2' } }), change(2, 'visits'), change(2, 'leaves'));
    const orders = {
      'a/': [full, monday, tuesday],
      'b/': [full, tuesday, monday],
      'c/': [tuesday, full, monday],
      'd/': [monday, tuesday, full],
      'e/': [monday, tuesday, full, '--last-wins'],
    };
    for (const [prefix, files] of Object.entries(orders)) {
      const options = `--format dynamodb --key id --expires ttl -k ${name} --prefix ${prefix}`;
      const { code, err } = await shell(`import ${files.join(' ')} ${options}`);
      expect([code, err]).toEqual([0, expect.stringContaining('line 2 and 1 more: the record is a deletion')]);
      const keys = (await shell(`list ${prefix} -k ${name}`)).out.trim().split('\n');
      expect(keys.sort()).toEqual([`${prefix}grows`, `${prefix}stays`]);
      expect(JSON.parse((await shell(`get ${prefix}grows -k ${name}`)).out)).toEqual({ id: 'grows', n: 2 });
    }
  },
);

it('kv import refuses two items of a full export with one key, even if a change of that key precedes them', async () => {
  const changes = file('changes', change(1, 'twice', { n: { N: '3' } }));
  const full = file('twice', ...['1', '2'].map((N) => ({ Item: item('twice', { n: { N } }) })));
  const line = `import ${changes} ${full} --format dynamodb --key id`;
  expect(await shell(line)).toMatchObject({ code: 1, err: expect.stringContaining('--last-wins') as string });
  expect((await shell(`${line} --last-wins`)).code).toBe(0);
  expect(JSON.parse((await shell('get twice')).out)).toEqual({ id: 'twice', n: 3 });
});

it('kv import fails if --expires has expired every record or has only durations, unless it has --all-expired', async () => {
  const [lapsed, lasting] = [
    file('lapsed', { id: 'a', end: 1_209_600_000 }),
    file('lasting', { id: 'b', end: 4_102_444_800 }),
  ];
  const options = '--key id --expires end --dry-run';
  const { code, err } = await shell(`import ${lapsed} ${options} --json`);
  expect([code, JSON.parse(err)]).toMatchObject([1, { error: { code: 'ALL_EXPIRED' } }]);
  // Neither a record without a deadline nor 30 days in milliseconds shows that the field has deadlines.
  for (const end of [null, 2_592_000_000]) {
    const beside = await shell(`import ${lapsed} ${file('beside', { id: 'c', end })} ${options} --json`);
    expect([beside.code, JSON.parse(beside.err)]).toMatchObject([1, { error: { code: 'ALL_EXPIRED' } }]);
  }
  const sensible = [file('past', { id: 'a', end: 1_700_000_000 }), file('never', { id: 'b', end: null })];
  expect((await shell(`import ${sensible.join(' ')} ${options}`)).code).toBe(0);
  expect((await shell(`import ${sensible[0]} ${options}`)).code).toBe(1);
  for (const more of ['--all-expired', lasting])
    expect((await shell(`import ${lapsed} ${more} ${options}`)).code).toBe(0);
});
