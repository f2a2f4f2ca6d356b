/** `kv import` and `kv export`, against a node that speaks TLS. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { connect, fromEnv, Keyspace, KvError } from '@kv/client-sdk';
import { TestCertificates } from '@kv/node/testing';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { maxWritesInFlight } from '../../data/in-flight.ts';
import { runCommand } from '../../main.ts';
import { shell, useCluster } from '../../testing/shell.ts';

const certificates = await TestCertificates.create();
const cluster = useCluster({ nodes: 1, certificates });

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(cluster().folder, name), content);
  return join(cluster().folder, name);
}

beforeAll(async () => {
  const { ca, cert = '', key = '' } = await certificates.client();
  vi.stubEnv('KV_CA', file('ca.pem', ca));
  vi.stubEnv('KV_CLIENT_CERTIFICATE', file('admin.pem', cert));
  vi.stubEnv('KV_CLIENT_KEY', file('admin.key', key));
  vi.stubEnv('KV_TOKEN', '');
});

const sorted = (text: string) => text.split('\n').filter(Boolean).sort();
const plainLines = [
  '{"key":"x/big","contentType":"application/json","value":{"json":{"id": 9007199254740993,"price":1.10}}}',
  '{"key":"x/indented","contentType":"application/json","value":{"text":"{\\n  \\"a\\": 1\\n}\\n"}}',
  '{"key":"x/broken","contentType":"application/json","value":{"base64":"ew=="}}',
  '{"key":"x/empty","contentType":"text/html","deadline":"2200-01-02T03:04:05.678Z","value":{"text":""}}',
  '{"key":"eC__AA","encoding":"base64url","contentType":"image/png","value":{"base64":"AP8="}}',
];
const siblingsLine =
  '{"key":"x/cart","siblings":[{"contentType":"text/plain","value":{"text":"milk"}},' +
  '{"contentType":"application/json","deadline":"2200-01-01T00:00:00.000Z","value":{"json":[1e400]}}]}';

describe.each(['default', 'strong', 'siblings'])('in keyspace %s', (name) => {
  it('an export returns the imported lines, also after a second import', async () => {
    const lines = name === 'siblings' ? [...plainLines, siblingsLine] : plainLines;
    for (const value of ['old', 'older']) await shell(`put x/big ${value} -k ${name}`);
    const imported = await shell(`import - -k ${name}`, { input: lines.join('\n') });
    expect(imported).toMatchObject({
      code: 0,
      out: `imported ${lines.length} records into keyspace ${name}\n`,
      err: '',
    });
    const { out } = await shell(`export x/ -k ${name}`);
    expect(sorted(out)).toEqual([...lines].sort());
    await shell(`import - -k ${name}`, { input: out });
    expect((await shell(`export x/ -k ${name}`)).out).toBe(out);
  });

  it('kv export --written-at adds the time that kv get shows, and kv import ignores that time', async () => {
    for (const value of ['old', 'new']) await shell(`put timed ${value} -k ${name}`);
    const times = async (line: string) => (await shell(`${line} -k ${name}`)).out.match(/"writtenAt":\d+/g);
    expect(await times('export timed --written-at')).toHaveLength(name === 'siblings' ? 2 : 1);
    expect(await times('export timed --written-at')).toEqual(await times('get timed --json'));
    const plain = await shell(`export timed -k ${name}`);
    const input = (await shell(`export timed --written-at -k ${name}`)).out.replaceAll(/(?<="writtenAt":)\d+/g, '1');
    expect(await shell(`import - -k ${name}`, { input })).toMatchObject({ code: 0, err: '' });
    expect(await times('get timed --json')).not.toContain('"writtenAt":1');
    expect(await shell(`export timed -k ${name}`)).toEqual(plain);
  });

  it('--last-wins keeps the last of several records with the same key, and prints a warning', async () => {
    const rows = Array.from({ length: 20 }, (_, index) => `same,${index}`);
    const { err } = await shell(`import - --key id --last-wins -k ${name}`, { input: ['id,n', ...rows].join('\n') });
    expect(err).toBe('line 3 and 18 more: an earlier record has the same key, and the last one is kept\n');
    expect((await shell(`get same -k ${name}`)).out).toBe('{"id":"same","n":"19"}');
  });
});

it('only records without a deadline of their own get the time to live of the keyspace', async () => {
  const client = await connect(fromEnv());
  await client.keyspaces.create('brief', { ttlMs: 3_600_000 }).finally(() => client.close());
  await shell('import - -k brief', { input: plainLines.join('\n') });
  expect(sorted((await shell('export -k brief')).out)).toEqual([...plainLines].sort());
  await shell('import - -k brief --key id', { input: 'id\nown' });
  expect((await shell('export own -k brief')).out).toContain('"deadline"');
  await shell('import - -k brief --ttl 1d', { input: plainLines.join('\n') });
  const { out } = await shell('export x/ -k brief');
  expect(out.match(/"deadline"/g)).toHaveLength(plainLines.length);
  expect(out).toContain(plainLines[3]);
});

it('a record that repeats a key counts as a bad line only if its value differs', async () => {
  const { code, err } = await shell('import - --key id --keep-going', { input: 'id,n\ntwice,1\ntwice,1\ntwice,2' });
  expect([code, err.match(/^line \d+: .*another value.*--last-wins/gm)]).toEqual([
    1,
    [expect.stringMatching(/^line 4/)],
  ]);
  expect((await shell('get twice')).out).toBe('{"id":"twice","n":"1"}');
});

it('importing only the first page of a dump fails, unless another file is the last page or --partial is given', async () => {
  const [first, last] = [
    file('1.json', '{"data":[{"id":"p1"}],"has_more":true}'),
    file('2.json', '{"data":[{"id":"p2"}]}'),
  ];
  const { code, err } = await shell(`import ${first} --key id --json`);
  expect([code, JSON.parse(err)]).toMatchObject([1, { error: { code: 'INCOMPLETE_DUMP', written: 1 } }]);
  expect(await shell(`import ${first} --key id --partial`)).toMatchObject({ code: 0 });
  expect(await shell(`import ${last} ${first} --key id`)).toMatchObject({ code: 0 });
});

it('--lease-ttl lets only the leased keys of etcd expire', async () => {
  const input = '{"kvs":[{"key":"YQ==","mod_revision":1,"value":"YQ=="},{"key":"Yg==","mod_revision":1,"lease":7}]}';
  expect(await shell('import - --format etcd --prefix etcd/ --lease-ttl 1h', { input })).toMatchObject({ code: 0 });
  expect(sorted((await shell('export etcd/')).out).map((line) => line.includes('"deadline"'))).toEqual([false, true]);
});

it('--expires may name a field that only one of several files has', async () => {
  const [plain, timed] = [
    file('plain.json', '{"id":"e1"}'),
    file('timed.json', '{"id":"e2","t":"1970-01-01T00:00:00Z"}'),
  ];
  for (const files of [`${plain} ${timed}`, `${timed} ${plain}`]) {
    expect((await shell(`import ${files} --key id --expires t`)).out).toContain('imported 2 records');
  }
});

it('kv import skips a value whose deadline has passed, and fails if that leaves nothing', async () => {
  const input = '{"key":"gone","deadline":"2001-01-01T00:00:00Z","value":{"json":1}}';
  const notes = [{ code: 'expired', count: 1, firstLine: 1 }];
  for (const more of ['', '--ttl 30d', '--dry-run', '--keep-going']) {
    const { code, err } = await shell(`import - --json ${more}`.trim(), { input });
    expect([code, JSON.parse(err)]).toMatchObject([1, { error: { code: 'ALL_EXPIRED', notes } }]);
  }
  const accepted = await shell('import - --json --all-expired', { input });
  expect([accepted.code, JSON.parse(accepted.out)]).toMatchObject([0, { written: 0, notes }]);
  const mixed = await shell('import - --json', { input: `${input}\n{"key":"lasts","value":{"json":1}}` });
  expect([mixed.code, JSON.parse(mixed.out)]).toMatchObject([0, { written: 1, notes }]);
});

describe('a file with bad lines', () => {
  const input = `id,a\n1,x\n2,x\n,x\n4,x\n5\n6,${'x'.repeat(2 ** 20)}\n`;
  const problems = [
    'line 4: the key is empty',
    'line 6: the row has 1 field, and the header names 2',
    'line 7: a value must not exceed 1048576 bytes, got 1048593',
  ];
  const keys = async (prefix: string) => sorted((await shell(`list ${prefix}`)).out);

  it('is imported up to the first bad line', async () => {
    const { code, err } = await shell(`import ${file('bad.csv', input)} --key id --prefix stop/`);
    const written = 'imported 2 records into keyspace default, including all before line 4';
    expect([code, err]).toEqual([1, `${problems[0]}\n${written}. It is safe to run the import again\n`]);
    expect(await keys('stop/')).toEqual(['stop/1', 'stop/2']);
  });

  it.each([
    ['--dry-run', 'would import', []],
    ['--keep-going', 'imported', ['all/1', 'all/2', 'all/4']],
  ])('gets an error message for each bad line with %s', async (option, verb, written) => {
    const { code, err } = await shell(`import - --key id --prefix all/ ${option}`, { input });
    const summary = `${verb} 3 records into keyspace default, without 3 bad records`;
    expect([code, err]).toEqual([1, `${[...problems, summary].join('\n')}\n`]);
    expect(await keys('all/')).toEqual(written);
  });
});

it('kv import --keep-going waits for a slow reader of its error messages', async () => {
  const unread: (() => void)[] = [];
  let mostUnread = 0;
  using write = vi.spyOn(process.stderr, 'write').mockImplementation((_, done) => {
    mostUnread = Math.max(mostUnread, unread.push(done as unknown as () => void));
    setImmediate(() => unread.shift()?.());
    return false;
  });
  const words = ['import', file('all-bad.csv', `id,n\n${'1\n'.repeat(200)}`), '--key', 'id', '--keep-going'];
  await expect(runCommand(words, 'kv')).rejects.toThrow('without 200 bad records');
  expect([write.mock.calls.length, mostUnread]).toEqual([200, 1]);
});

it('kv import reads several files in their order, and names the file in each message', async () => {
  const first = file('first.csv.gz', gzipSync('a,b,n\nx,1,old\nx,2,old\n'));
  const second = file('second.json', '{"Items":[\n{"a":"x","b":1,"n":"new"},\n{"a":"y"}]}');
  const { code, err } = await shell(`import ${first} ${second} ${first} --key a --key b --prefix files/ --last-wins`);
  expect([code, ...err.split('\n')]).toEqual([
    1,
    `${second}: line 2: an earlier record has the same key, and the last one is kept`,
    `${second}: line 3: the record has no field "b": it has "a"`,
    `imported 3 records into keyspace default, including all before line 3 of ${second}. It is safe to run the import again`,
    '',
  ]);
  expect((await shell('list files/ --values')).out).toMatch(/^files\/x:1\t.*"new"}\nfiles\/x:2\t.*"old"}\n$/);
});

it('kv export warns for a database of collections, and suggests kv backup', async () => {
  await shell('keyspace create app --mode strong --replicas 1');
  await shell('put ~catalogue 1 -k app');
  expect(await shell('export -k app')).toMatchObject({ code: 0, err: '' });
  await shell('put ~catalog {} -k app');
  const { code, out, err } = await shell('export ~catalogue -k app');
  expect([code, sorted(out).length]).toEqual([0, 1]);
  expect(err).toMatch(/^keyspace app is a database of collections.*kv backup\n$/);
});

it('kv import stores the values of a dump with their deadlines', async () => {
  const input = '[{"key":"port","value":"ODA4MA==","base64":true,"expiration":4102444800}]';
  expect(await shell('import - --format workers-kv --prefix dump/', { input })).toMatchObject({ code: 0, err: '' });
  expect((await shell('export dump/')).out).toContain('"deadline":"2100-01-01T00:00:00.000Z","value":{"text":"8080"}');
});

it.each([
  ['import - --format consul --key key', '', 'leave out --key'],
  ['import - --key id --expires t', 'id,t\n1,3600', 'line 2: a deadline in seconds must be after July 1998'],
  ['import - --key id --expires t', '{"id":1,"t":604800000}', 'got "604800000": for a duration use --ttl'],
  ['import - --key id --expires t', 'id,t\n1,1970-01-02T00:00:00Z', 'must be a point in time after March 1973'],
  ['import - --key id --expires t', '{"id":1,"t":"0001-01-01T00:00:00Z"}', 'for no deadline write 0'],
  ['import - --format workers-kv', '[{"key":"a","value":"","expiration":60}]', 'for a duration use --ttl'],
  [
    'import - --key id --expires ttl',
    '{"id":1,"t":0}',
    'no record has "ttl": correct the name, or leave the option out\nnothing',
  ],
  ['import - --key id --lease-ttl 1m', '', 'are for --format etcd'],
  ['import - --format dynamodb', '', 'name the field of the key'],
  ['import - --format json --columns id --key id', '', '--columns is for tables'],
  ['import - --columns a,b --key id', '1,2', '--columns does not name the key "id"'],
  ['import - no-such.csv --key id', 'id\n1', 'there is no file no-such.csv'],
  ['import -', siblingsLine, 'line 1: the key has 2 siblings, and keyspace default keeps only one value'],
  ['import -', 'id\n1', 'name the column of the keys with --key FIELD'],
  ['import - --key id', '{"id":"\\ud800"}', 'line 1: the key has half a surrogate pair'],
  ['import - --key id --charset klingon', 'id\n1', '--charset must be an encoding'],
  ['import no-such.csv --key id', '', 'there is no file no-such.csv'],
  ['import . --key id', '', 'is a directory'],
])('kv %s refuses the input %j', async (line, input, message) => {
  expect(await shell(line, { input })).toMatchObject({ code: 1, err: expect.stringContaining(message) as unknown });
});

it('kv import reads only as fast as it writes, and reports which lines are stored after a failed write', async () => {
  let [rows, writes, mostAhead] = [0, 0, 0];
  async function* endless() {
    for (yield Buffer.from('id\n'); ;) yield await Promise.resolve(Buffer.from(`${(rows += 1)}\n`));
  }
  vi.spyOn(Keyspace.prototype, 'set').mockImplementation(async (key) => {
    await new Promise(setImmediate);
    mostAhead = Math.max(mostAhead, rows - (writes += 1));
    if (String(key) === '1000') throw new KvError('WRITE_UNKNOWN', 'no answer', { outcome: 'unknown' });
    return undefined as never;
  });
  const { code, err } = await shell('import - --key id', { input: endless() });
  expect(code).toBe(4);
  expect(err).toMatch(/^line 1001: no answer\nimported 1,\d+ records .*all before line 1001; 1 more may be stored/);
  expect(mostAhead).toBeLessThan(2 * maxWritesInFlight);
});

it('kv import reports a failed write while it waits for input', async () => {
  vi.spyOn(Keyspace.prototype, 'set').mockRejectedValue(
    new KvError('WRITE_UNKNOWN', 'no answer', { outcome: 'unknown' }),
  );
  const input = new PassThrough();
  input.write('{"id":1}\n{"id":2}\n');
  const { code, err } = await shell('import - --key id', { input });
  expect(code).toBe(4);
  expect(err).toMatch(/^line 1: no answer\n/);
});

it('import and export with a token are limited to the permissions of the token', async () => {
  const { out } = await shell(['token', 'create', 'shop', '--allow', 'get,put,scan default/shop/']);
  vi.stubEnv('KV_TOKEN', /kv_[\w-]+/.exec(out)?.[0] ?? '');
  vi.stubEnv('KV_CLIENT_CERTIFICATE', '');
  vi.stubEnv('KV_CLIENT_KEY', '');
  expect(await shell('import - --key id --prefix shop/', { input: 'id\n1' })).toMatchObject({ code: 0 });
  expect((await shell('get shop/1')).out).toBe('{"id":"1"}');
  expect((await shell('export shop/')).out).toContain('"shop/1"');
  for (const line of ['export', 'get x/big', 'delete shop/1', 'delete --prefix shop/ --yes', 'import - --key id']) {
    const { code, err } = await shell(`${line} --json`, { input: 'id\n1' });
    expect([code, JSON.parse(err)], line).toMatchObject([1, { error: { code: 'FORBIDDEN' } }]);
  }
});

it('kv import refuses oversized records within 256 MB of memory', { timeout: 60_000 }, async () => {
  const files = [
    file('text.jsonl', `{"id":1,"text":"${'a\\n'.repeat(7e6)}"}\n`),
    file('fields.csv', `id,v\n1,${'7,'.repeat(15e6)}\n`),
  ];
  // Linux starts `maxRSS` at the size of the parent process, which depends on the tests that ran before.
  const peakKiB =
    process.platform === 'linux'
      ? "require('fs').readFileSync('/proc/self/status', 'utf8').split('VmHWM:')[1].trim().split(' ')[0]"
      : 'process.resourceUsage().maxRSS';
  const peak = file('peak.cjs', `process.on('exit', () => console.log(${peakKiB}));`);
  const program = join(import.meta.dirname, '../../../dist/kv.js');
  const args = ['--require', peak, program, 'import', ...files, '--key', 'id', '--dry-run'];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args).catch(
    (failed: { stdout: string; stderr: string }) => failed,
  );
  expect(stderr).toContain('without 2 bad records');
  expect(Number.parseInt(stdout, 10) / 1024).toBeLessThan(256);
});
