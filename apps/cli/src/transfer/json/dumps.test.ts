import { describe, expect, it } from 'vitest';
import { entriesIn, notesOn, read } from '../../testing/read-input.ts';

describe.each([
  [
    'consul',
    '[\n\t{\n\t\t"key": "port",\n\t\t"flags": 0,\n\t\t"value": "ODA4MA=="\n\t},\n{"key":"e","flags":0,"value":""}]',
  ],
  ['consul', '[{"LockIndex":0,"Key":"port","Flags":0,"Value":"ODA4MA=="},{"Key":"e","Flags":0,"Value":null}]'],
  ['consul', '[{"key":"port","value":"ODA4MA=="},{"KEY":"e","Flags":0}]'],
  ['workers-kv', '[{"key":"port","value":"ODA4MA==","base64":true},{"key":"e","value":""}]'],
  [
    'etcd',
    '{"header":{"revision":2},"kvs":[{"key":"cG9ydA==","mod_revision":2,"value":"ODA4MA=="},{"key":"ZQ==","mod_revision":1}],"count":2}',
  ],
] as const)('a dump of %s', (format, input) => {
  it('is decoded with its format', async () => {
    expect(await read(input, { format, keys: [] })).toEqual(['port=8080', 'e=']);
  });

  it('is not decoded without it, and the refusal or a warning names it', async () => {
    const [refusal] = await read(input, { keys: [] });
    expect(refusal).toMatch(new RegExp(`^line.*--format ${format} without --key`));
    const keys = [input.includes('"Key"') ? 'Key' : 'key'];
    expect((await read(input, { keys }))[0]).toContain('"ODA4MA=="');
    expect((await notesOn(input, { keys })).join()).toContain(`--format ${format}`);
    expect((await notesOn(input, { keys, format: 'json' })).join()).not.toContain('--format');
  });
});

it('reads the wrapped lines and the folders of a file for Consul', async () => {
  const input = '[{"key":"app/"},{"key":"app/port","value":"ODA4\\nMA==\\n"}]';
  expect(await read(input, { format: 'consul', keys: [] })).toEqual(['app/=', 'app/port=8080']);
});

it('names both formats that a record fits, and how they differ', async () => {
  expect(await read('[{"key":"port","value":"ODA4MA=="}]', { keys: [] })).toEqual([
    expect.stringMatching(/in base64, write --format consul .* in plain text, write --format workers-kv/),
  ]);
});

it.each(['{"key":"a","value":"YQ==","base64":false}', '{"key":"YQ==","value":"YQ==","mod_revision":1}', '{"key":"a"}'])(
  'does not read %s as a record of Consul',
  async (input) => {
    expect(await read(input, { format: 'consul', keys: [] })).toEqual([expect.stringContaining('is not from Consul')]);
  },
);

it('does not name Consul for an item of DynamoDB', async () => {
  const [refusal] = await read('{"key":{"S":"a"},"value":{"S":"b"}}', { keys: [] });
  expect(refusal).toContain('--format dynamodb');
  expect(refusal).not.toContain('consul');
});

it.each([
  ['consul', '{"key":"a","value":"true"},{"key":"b","value":"8080"}', /^line 1 and 1 more: .*--format workers-kv$/],
  ['consul', '{"key":"a","value":"ODA4MA=="},{"key":"b","flags":0,"value":"true"}', /^$/],
  ['workers-kv', '{"key":"a","value":"ODA4MA=="},{"key":"b","value":""}', /^line 1: .*--format consul$/],
  ['workers-kv', '{"key":"a","value":"ODA4MA=="},{"key":"b","value":"true"},{"key":"c","value":"YQ=="}', /^$/],
  ['workers-kv', '{"key":"a","value":"ODA4MA==","base64":true}', /^$/],
] as const)('warns if a file that is read as %s seems to have the other format: %s', async (format, records, note) => {
  expect((await notesOn(`[${records}]`, { format, keys: [] })).join()).toMatch(note);
});

it('reads the dumps of etcd that have no keys, but not one that only counts them', async () => {
  const [empty, options] = ['{"header":{"revision":1}}\n', { format: 'etcd', keys: [] }] as const;
  expect(await read(empty, options)).toEqual([]);
  expect(await read(`${empty}{"kvs":[{"key":"YQ==","mod_revision":1}]}\n${empty}`, options)).toEqual(['a=']);
  expect(await read('{"header":{},"count":2}', options)).toEqual([expect.stringContaining('is not from etcd')]);
});

describe('one page of a dump', () => {
  const [kvs, items] = ['"kvs":[{"key":"YQ==","mod_revision":1,"value":"YQ=="}]', '"Items":[{"id":{"S":"a"}}]'];
  const firstPage = `{${items},"LastEvaluatedKey":{"id":{"S":"a"}}}`;

  it.each([
    ['etcd', `{${kvs},"more":true,"count":5000}`, 'more'],
    ['etcd', `{${kvs},"more":false}`, undefined],
    ['etcd', `{"header":{"more":true},${kvs}}`, undefined],
    ['dynamodb', firstPage, 'LastEvaluatedKey'],
    ['dynamodb', `{\n "NextToken" : "e30=",\n "Items": []\n}`, 'NextToken'],
    ['dynamodb', `{${items},"LastEvaluatedKey": { },"NextToken":null}`, undefined],
    ['dynamodb', `${firstPage}\n{${items}}`, undefined],
    ['dynamodb', `{${items}}\n${firstPage}`, 'LastEvaluatedKey'],
    ['json', '{"data":[{"id":1}],"has_more":true}', 'has_more'],
    ['json', '{"data":[{"id":1,"more":true}],"next":""}', undefined],
  ] as const)('of %s is called incomplete if it points to another: %j', async (format, input, member) => {
    const notes = await notesOn(input, { format, keys: format === 'etcd' ? [] : ['id'] });
    expect(notes.flatMap((note) => /incomplete.*"(.+)"$/.exec(note)?.[1] ?? [])).toEqual(member ? [member] : []);
  });
});

it('keeps the deadlines of Workers KV, where a time to live wins', async () => {
  const input =
    '[{"key":"a","value":"1","expiration":4102444800},{"key":"b","value":"1","expiration":1,"expiration_ttl":3600}]';
  const inAnHour = expect.closeTo(Date.now() + 3_600_000, -6) as number;
  expect(await entriesIn(input, { format: 'workers-kv', keys: [] })).toMatchObject([
    { values: [{ expiresAt: Date.UTC(2100, 0), contentType: 'text/plain; charset=utf-8' }] },
    { values: [{ expiresAt: inAnHour }] },
  ]);
});

it.each([
  [
    'etcd',
    '{"kvs":[{"key":"YQ==","mod_revision":1,"value":"YQ==","lease":7587883271238117000}]}',
    'the key has a lease',
  ],
  ['etcd', '{"kvs":[{"key":"YQ==","mod_revision":1}]}', '--keys-only'],
  ['consul', '[{"key":"a","flags":42,"value":""}]', 'skipped "flags"'],
  ['workers-kv', '[{"key":"a","value":"","metadata":{"a":1}}]', 'skipped "metadata"'],
] as const)('says what it cannot keep of %s', async (format, input, note) => {
  expect(await notesOn(input, { format, keys: [] })).toEqual([expect.stringContaining(note)]);
});

it.each([
  ['consul', '[{"key":"a","flags":0,"value":"80 80"}]', 'line 1: the value is not base64'],
  ['etcd', '[{"key":"a","flags":0,"value":""}]', 'line 1: the record is not from etcd: it has "key", "flags", "value"'],
  [
    'workers-kv',
    '[{"key":"a","value":"","expiration_ttl":"1h"}]',
    'line 1: expiration_ttl must be a number of seconds',
  ],
] as const)('refuses a broken record of %s', async (format, input, message) => {
  expect(await read(input, { format, keys: [] })).toEqual([message]);
});

describe('a dump of DynamoDB', () => {
  const options = { format: 'dynamodb', keys: ['pk', 'sk'] } as const;
  const item =
    '{"pk":{"S":"user#1"},"sk":{"N":"12345678901234567890"},"ttl":{"N":"4102444800"},"Item":{"M":{' +
    '"l":{"L":[{"BOOL":true},{"NULL":true},{"B":"AP8="}]},"s":{"SS":["a"]},"n":{"NS":["1.10"]},"b":{"BS":["AA=="]}}}}';
  const plain =
    '{"pk":"user#1","sk":12345678901234567890,"ttl":4102444800,"Item":{"l":[true,null,"AP8="],"s":["a"],"n":[1.10],"b":["AA=="]}}';

  it.each([`{"Item":${item}}\n`, `{"Items":[${item}],"Count":1}`, item])('becomes plain JSON', async (input) => {
    expect(await read(input, options)).toEqual([`user#1:12345678901234567890=${plain}`]);
    expect(await entriesIn(input, { ...options, expires: 'ttl' })).toMatchObject([
      { values: [{ expiresAt: Date.UTC(2100, 0) }] },
    ]);
    expect(await read(input, { keys: ['pk'] })).toEqual([expect.stringContaining('--format dynamodb with --key')]);
  });

  it.each([
    ['{"Items":[],"Count":0}', []],
    ['{"pk":{"N":"1,\\"x\\":2"}}', ['line 1: "pk" is not a value of DynamoDB, such as {"S": "text"}']],
    [`{"pk":${'{"L":['.repeat(2e4)}${']}'.repeat(2e4)}}`, ['line 1: an item has at most 64 levels']],
  ])('may be empty or broken (%#)', async (input, result) => {
    expect(await read(input, options)).toEqual(result);
  });
});
