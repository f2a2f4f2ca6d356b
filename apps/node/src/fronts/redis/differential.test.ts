/** Sends the same random commands to a real Redis and to a cluster, and compares the replies. */
// @module-tag thorough
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '../../testing/free-ports.ts';
import { luaSamples } from '../../testing/lua-samples.ts';
import { luaScript } from '../../testing/lua-scripts.ts';
import { type RawReply, RespClient } from '../../testing/resp-client.ts';
import { eventually, TestCluster } from '../../testing/test-cluster.ts';

const version = /v=(\d+)\.(\d+)/.exec(spawnSync('redis-server', ['--version'], { encoding: 'utf8' }).stdout ?? '');
const hasRedis = version !== null && 100 * Number(version[1]) + Number(version[2]) >= 804;
const isSoak = process.env['KV_SOAK'] !== undefined;

type Word = string | fc.Arbitrary<string | string[]>;
const of = (...words: string[]) => fc.constantFrom(...words);
const line = (...words: Word[]): fc.Arbitrary<string[]> =>
  fc.tuple(...words.map((word) => (typeof word === 'string' ? fc.constant(word) : word))).map((all) => all.flat());
const some = (part: fc.Arbitrary<string | string[]>, minLength: number, maxLength: number) =>
  fc.array(part, { minLength, maxLength }).map((all) => all.flat());

const keys = ['a', 'b', 'ab', '{t}\xff\r\n'];
const key = of(...keys);
const notInteger = of(
  '',
  ' 1',
  '1 ',
  '+1',
  '-0',
  '01',
  '1.0',
  '1e3',
  '0x10',
  'abc',
  '9223372036854775808',
  '\xef\xbb\xbf1',
);
const small = fc.integer({ min: -12, max: 12 }).map(String);
const limit = of(
  '9223372036854775807',
  '-9223372036854775808',
  '9007199254740991',
  '-9007199254740992',
  '4611686018427387904',
);
const integer = fc.oneof(small, small, limit, notInteger);
// Redis on other processors has another `long double`.
const float =
  process.arch === 'x64'
    ? fc.oneof(
        of('0.1', '10.5', '-.5', '5.', '5.0e3', '1e-18', '5e-18', '0x1.8p1', '1e4932', '1e4933', '1e-4950', '1e-4951'),
        of('inf', '-Infinity', 'nan', '.', '1e', '0e99999999999', '18446744073709551617', '-0.0'),
        fc.double({ min: -1e6, max: 1e6, noNaN: true }).map(String),
        fc
          .tuple(fc.bigInt(-(10n ** 22n), 10n ** 22n), fc.integer({ min: -30, max: 5 }))
          .map((parts) => parts.join('e')),
      )
    : small;
const value = fc.oneof(integer, of('x', 'y', 'hello world', '\0\xfe\r\n', '1.5'));

// No key may expire during the test. Times differ by much more than the test takes, also when GT and LT compare them.
const [second, toleranceMs] = [1000, 600_000];
let drawnTimes = 0;
const farMs = fc.nat(50).map((step) => (1 + ((step * 1009 + 51_461 * ++drawnTimes) % 190_001)) * 2 * toleranceMs);
const badTime = fc.oneof(of('0', '-1', '-9223372036854775808'), notInteger);
const time = (unitMs: number, fromMs = 0) =>
  fc.oneof({ weight: 4, arbitrary: farMs.map((ms) => String((fromMs + ms) / unitMs + (fromMs && 499))) }, badTime);
const year2200 = 7_258_118_400_000;
const times = { EX: time(second), PX: time(1), EXAT: time(second, year2200), PXAT: time(1, year2200) };
const expiry = fc.oneof(
  ...Object.entries(times).map(([option, amount]) => line(option, amount)),
  line(of('EXAT', 'pxat'), '1'),
  line('EX', '9223372036854775807'),
);
const pattern = some(of('*', '*', '?', 'a', 'b', '[', ']', '^', '-', '\\', '[a-b]', '[^a]', '{t}'), 0, 4).map((all) =>
  all.join(''),
);

const field = of('f', 'g', '1', '', '__proto__', '\xc3\xa9', '\0\xff');
// Hash commands mostly use keys of their own. Otherwise nearly all of them would fail on a key of the wrong type.
const hash = fc.oneof({ weight: 3, arbitrary: of('h', 'ah') }, key);
const onHashes = fc.oneof(
  line(of('HSET', 'HSET', 'HMSET'), hash, some(line(field, value), 1, 3)),
  line('HSETNX', hash, field, value),
  line(of('HGET', 'HEXISTS', 'HSTRLEN'), hash, field),
  line(of('HMGET', 'HDEL', 'HDEL'), hash, some(field, 1, 4)),
  line(of('HGETALL', 'HKEYS', 'HVALS', 'HLEN', 'TYPE', 'PEXPIRETIME'), hash),
  line('HINCRBY', hash, field, integer),
  line('HINCRBYFLOAT', hash, field, fc.oneof(float, float, integer)),
  // With these counts only the order of the reply is random.
  line('HRANDFIELD', hash, of('0', '99', 'x'), some(of('WITHVALUES'), 0, 1)),
  line(
    'HSCAN',
    hash,
    of('0', '0', 'x'),
    some(fc.oneof(line('MATCH', pattern), line('COUNT', small), of('NOVALUES')), 0, 2),
  ),
  fc.oneof(
    line('EXPIRE', hash, times.EX),
    line('RENAME', hash, hash),
    line('COPY', hash, hash, some(of('REPLACE'), 0, 1)),
  ),
);

const onKeys = fc.oneof(
  { weight: 10, arbitrary: onHashes },
  line('COPY', key, key, some(of('replace'), 0, 1)),
  line('SET', key, value),
  line('SET', key, small),
  line(
    'set',
    key,
    value,
    some(fc.oneof(of('NX', 'xx', 'GET', 'KEEPTTL'), expiry, line(of('IFEQ', 'IFNE'), value)), 1, 3),
  ),
  line('SET', key, of('x', 'y'), some(line(of('IFEQ', 'IFNE'), of('x', 'y')), 0, 1), some(expiry, 0, 1)),
  line('DELEX', key, some(line(of('IFEQ', 'ifne'), of('x', 'y')), 0, 1)),
  line(of('SETNX', 'GETSET', 'APPEND'), key, value),
  fc.oneof(line('SETEX', key, times.EX, value), line('PSETEX', key, times.PX, value)),
  line(of('GET', 'GETDEL', 'STRLEN', 'TYPE', 'PERSIST', 'INCR', 'DECR'), key),
  line(of('TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME'), key),
  line('GETEX', key, some(fc.oneof(expiry, of('PERSIST')), 0, 2)),
  line(of('INCRBY', 'DECRBY'), key, integer),
  line('INCRBYFLOAT', key, fc.oneof(float, float, integer)),
  line(of('GETRANGE', 'SUBSTR'), key, integer, integer),
  line('SETRANGE', key, fc.oneof(small, notInteger), value),
  line(
    fc.oneof(
      line('EXPIRE', key, times.EX),
      line('PEXPIRE', key, times.PX),
      line('EXPIREAT', key, times.EXAT),
      line('PEXPIREAT', key, times.PXAT),
    ),
    some(of('NX', 'XX', 'gt', 'LT'), 0, 2),
  ),
  line(of('MGET', 'DEL', 'UNLINK', 'EXISTS', 'TOUCH'), some(key, 1, 3)),
  line(of('MSET', 'MSETNX'), some(line(key, value), 1, 3)),
  line(of('RENAME', 'RENAMENX'), key, key),
  fc.oneof(line('PING', some(value, 0, 2)), line('ECHO', value), line('UNWATCH'), line('NOSUCH')),
);
const odd = fc.oneof(
  onKeys.map((words) => words.slice(0, Math.max(1, words.length - 1))),
  line(onKeys, of('NX', 'GET', 'EX', 'PERSIST', 'junk')),
);
/** Redis documents the conditions of SET as exclusive, yet accepts some pairs. We refuse them all. */
const hasOneCondition = (words: string[]) =>
  !words.some((word) => /^if(eq|ne)$/i.test(word)) ||
  words.filter((word) => /^(nx|xx|ifeq|ifne)$/i.test(word)).length === 1;
const isRandom = (words: string[]) => words[0] === 'HRANDFIELD' && words.length === 2;
const direct = fc
  .oneof({ weight: 9, arbitrary: onKeys }, odd)
  .filter((words) => hasOneCondition(words) && !isRandom(words));
// Redis checks a name only up to its first zero byte, and so accepts control characters. We refuse them.
const clientName = value.map((name) => name.replace('\0', ''));
/**
 * True if the command may run in a script. The comparison cannot see a script's command, so it cannot tolerate differing times or field
 * order.
 */
const suitsScript = (words: string[]) =>
  hasOneCondition(words) && !/TTL|EXPIRETIME|UNWATCH|HGETALL|HKEYS|HVALS|HRANDFIELD|HSCAN/.test(words[0] ?? '');
const scripted = line(
  of('EVAL', 'EVAL', 'EVAL', 'EVAL_RO'),
  of(
    'return redis.call(unpack(ARGV))',
    'return {redis.pcall(unpack(ARGV))}',
    'redis.setresp(3) return redis.call(unpack(ARGV))',
  ),
  onKeys.filter(suitsScript).map((words) => {
    const declared = words.filter((word) => [...keys, 'h', 'ah'].includes(word));
    return [String(declared.length), ...declared, ...words];
  }),
);
const command = fc.oneof({ weight: 5, arbitrary: direct }, scripted);
// AUTH never names an unknown user here, because within a pipeline Redis 8.8 sends no reply to such an AUTH.
const outside = fc.oneof(
  line('WATCH', some(key, 1, 2)),
  line('KEYS', pattern),
  line(
    'SCAN',
    '0',
    'MATCH',
    pattern,
    'COUNT',
    of('1000', '1000', '0', 'x'),
    some(line('TYPE', of('string', 'hash', 'list')), 0, 1),
  ),
  line(of('DBSIZE', 'EXEC', 'DISCARD')),
  fc.oneof(line('FLUSHDB', some(of('SYNC', 'x'), 0, 1)), line('SELECT', of('0', '1', '15', '16', 'x'))),
  fc.oneof(
    line('CLIENT', 'SETNAME', clientName),
    line('CLIENT', 'GETNAME'),
    line('AUTH', some(of('default'), 0, 1), 'x'),
  ),
);
const transaction = fc
  .tuple(
    fc.array(fc.oneof({ weight: 30, arbitrary: command }, line('MULTI'), line('WATCH', key)), { maxLength: 4 }),
    of('EXEC', 'EXEC', 'EXEC', 'DISCARD'),
  )
  .map(([queued, end]) => [['MULTI'], ...queued, [end]]);
const alone = (words: fc.Arbitrary<string[]>) => words.map((one) => [one]);
const step = fc.oneof(
  { weight: 12, arbitrary: alone(command) },
  { weight: 2, arbitrary: alone(outside) },
  { weight: 2, arbitrary: transaction },
);

/** For replies whose order Redis does not define, returns how many items form one group. Otherwise undefined. */
function groupSize([name = '', ...args]: readonly string[], list: readonly RawReply[]): number | undefined {
  if (['KEYS', 'HKEYS', 'HVALS', 'SCAN'].includes(name)) return 1;
  if (name === 'HRANDFIELD') return args.includes('WITHVALUES') && !Array.isArray(list[0]) ? 2 : 1;
  if (name === 'HSCAN') return args.includes('NOVALUES') ? 1 : 2;
  return name === 'HGETALL' ? 2 : undefined;
}

/** Normalises a reply for comparison: keeps only the first words of an error, and sorts keys and fields. */
function comparable(reply: RawReply, words: readonly string[], queued: readonly string[][] = []): RawReply {
  const isScript = words[0]?.startsWith('EVAL') === true;
  if (isScript && Array.isArray(reply)) return reply.map((item) => comparable(item, words));
  // Lua rounds the largest integers up to 2^63. Redis then returns whatever its processor makes of the overflow.
  if (isScript && reply === ':9223372036854775807') return ':-9223372036854775808';
  if (typeof reply === 'string') return reply.startsWith('-') ? reply.split(' ').slice(0, 3).join(' ') : reply;
  if (words[0] === 'EXEC') return reply.map((item, at) => comparable(item, queued[at] ?? []));
  if (words[0]?.endsWith('SCAN') && Array.isArray(reply[1])) return [reply[0]!, comparable(reply[1], words)];
  const size = groupSize(words, reply);
  if (size === undefined) return reply;
  return reply.flatMap((_, at) => (at % size === 0 ? [JSON.stringify(reply.slice(at, at + size))] : [])).toSorted();
}

/** The two servers ran the command at different times, so times may differ a little. */
function withTimesOf(
  theirs: RawReply | undefined,
  ours: RawReply,
  name: string,
  queued: readonly string[][],
): RawReply {
  if (Array.isArray(ours)) {
    return name === 'EXEC' ? ours.map((item, at) => withTimesOf(theirs?.[at], item, queued[at]?.[0] ?? '', [])) : ours;
  }
  if (!/^P?(TTL|EXPIRETIME)$/.test(name) || typeof theirs !== 'string' || !/^:\d+$/.test(ours)) return ours;
  const differenceMs = Math.abs(Number(ours.slice(1)) - Number(theirs.slice(1))) * (name.startsWith('P') ? 1 : second);
  return differenceMs < toleranceMs / 10 ? theirs : ours;
}

/** The documented errors for scripts whose result our interpreter cannot reproduce. */
const listedError = /unsupported in (struct|cmsgpack) here|excessively sparse array/;

describe.skipIf(!hasRedis)('compared with a real Redis (needs redis-server 8.4 or later)', () => {
  let cluster: TestCluster;
  let redis: ReturnType<typeof spawn>;
  let redisPort = 0;

  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: isSoak ? 3 : 1, redisDatabases: '0=redis' });
    [redisPort = 0] = await freePorts(1);
    const options = ['--bind', '127.0.0.1', '--port', String(redisPort), '--save', '', '--dir', cluster.folder];
    redis = spawn('redis-server', options, { stdio: 'ignore' });
    await eventually(async () => {
      using client = new RespClient(redisPort);
      return (await client.send('PING')) === '+PONG';
    });
  });
  afterAll(async () => {
    redis.kill('SIGKILL');
    await Promise.all([once(redis, 'exit'), cluster.close()]);
  });

  it.each(['2', '3'])('scripts get the same replies in RESP%s', async (protocol) => {
    const ask = async (port: number) => {
      using client = new RespClient(port);
      await client.run(`HELLO ${protocol}`, 'SCRIPT FLUSH');
      const replies: [string, RawReply][] = [];
      const record = async (...words: string[]) =>
        replies.push([words.join(' '), comparable(await client.send(...words), [])]);
      for (const source of luaSamples) {
        const sha = createHash('sha1').update(source).digest('hex');
        await record('SCRIPT', 'LOAD', source);
        await client.run('DEL a b');
        replies.push([source, comparable(await client.send('EVALSHA', sha, '2', 'a', 'b', '7', 'x\xff'), [])]);
      }
      const wrong = [
        'EVAL return -1',
        'EVAL return 1',
        'EVAL return x',
        'EVAL return',
        'EVALSHA x 0',
        'EVALSHA_RO x 0',
      ];
      for (const words of [...wrong, 'SCRIPT EXISTS x', 'SCRIPT FLUSH x', 'SCRIPT KILL'])
        await record(...words.split(' '));
      return replies;
    };
    const [ours, theirs] = await Promise.all([ask(cluster.redisPorts[0]!), ask(redisPort)]);
    expect(Object.fromEntries(ours)).toEqual(Object.fromEntries(theirs));
  });

  // The conversions of numbers that do not fit differ between processors.
  it.runIf(process.arch === 'x64').each(['2', '3'])(
    'generated scripts get the same replies, to the byte, in RESP%s (needs x86-64)',
    { timeout: isSoak ? 900_000 : 120_000 },
    async (protocol) => {
      const seed = isSoak ? Date.now() % 1e9 : Number(protocol);
      const scripts = await fc.sample(fc.noBias(luaScript), { seed, numRuns: isSoak ? 10_000 : 500 });
      using ours = new RespClient(cluster.redisPorts[0]!);
      using theirs = new RespClient(redisPort);
      for (const client of [ours, theirs]) await client.run(`HELLO ${protocol}`);
      const ask = async (client: RespClient, source: string, index: number) => {
        const own = source.includes('KEYS') ? ['a', 'b'].map((name) => `script:${protocol}:${index}:${name}`) : [];
        const reply = client.send('EVAL', source, String(own.length), ...own);
        return JSON.stringify(await Promise.all([reply, own.length > 0 && client.send('MGET', ...own)]));
      };
      const askAll = (client: RespClient) => Promise.all(scripts.map((source, index) => ask(client, source, index)));
      const [found, wanted] = await Promise.all([askAll(ours), askAll(theirs)]);
      const differences = scripts
        .map((source, index) => ({ seed, source, ours: found[index]!, redis: wanted[index] }))
        .filter((each) => each.ours !== each.redis);
      expect(differences.filter((each) => !listedError.test(each.ours))).toEqual([]);
      expect(differences.length).toBeLessThanOrEqual(scripts.length / 100);
    },
  );

  it.each(['2', '3'])(
    'random commands get the same replies in RESP%s',
    { timeout: isSoak ? 900_000 : 120_000 },
    async (protocol) => {
      const seed = isSoak ? Date.now() % 1e9 : Number(protocol);
      using ours = new RespClient(cluster.redisPorts[0]!);
      using theirs = new RespClient(redisPort);
      for (const client of [ours, theirs])
        await client.run(`HELLO ${protocol}`, ...[15, 1, 0].flatMap((number) => [`SELECT ${number}`, 'FLUSHDB']));
      const steps = await fc.sample(step, { seed, numRuns: isSoak ? 30_000 : 1500 });
      const differences: unknown[] = [];
      for (let at = 0; at < steps.length && differences.length < 10; at += 10) {
        // Each pipeline ends by reading the keys. It avoids three documented differences: a watch over two databases, a
        // command after a refused SELECT, and a watched key that is set with a time in the past.
        const drawn = steps
          .slice(at, at + 10)
          .flat()
          .flatMap((words) =>
            words[0] === 'SELECT'
              ? [['UNWATCH'], words, ...(['16', 'x'].includes(words[1]!) ? [['SELECT', '0']] : [])]
              : [words, ...(/^set .* [ep]xat 1( |$)/is.test(words.join(' ')) ? [['UNWATCH']] : [])],
          );
        const commands = [...drawn, ['MGET', 'a', 'b', 'ab'], ['PEXPIRETIME', 'a'], ['HGETALL', 'h']];
        const ask = (client: RespClient) => Promise.all(commands.map((words) => client.send(...words)));
        const [found, wanted] = await Promise.all([ask(ours), ask(theirs)]);
        let queued: string[][] = [];
        const known = differences.length;
        commands.forEach((words, index) => {
          const [name = ''] = words;
          const got = comparable(withTimesOf(wanted[index], found[index]!, name, queued), words, queued);
          const expected = comparable(wanted[index]!, words, queued);
          queued = found[index] === '+QUEUED' ? [...queued, words] : ['EXEC', 'DISCARD'].includes(name) ? [] : queued;
          if (differences.length > known || JSON.stringify(got) === JSON.stringify(expected)) return;
          const before = commands.slice(0, index).map((each) => each.join(' '));
          differences.push(JSON.stringify({ seed, command: words, ours: found[index], redis: wanted[index], before }));
        });
        if (differences.length > known) for (const client of [ours, theirs]) await client.run('UNWATCH', 'FLUSHDB');
      }
      expect(differences).toEqual([]);
    },
  );
});
