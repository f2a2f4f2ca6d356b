/** Libraries for Redis, used as their manuals show. Each has one step, which a test repeats. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import type { RequestListener, Server } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { createKeyv } from '@keyv/redis';
import { rateLimit } from 'express-rate-limit';
import { Redis } from 'ioredis';
import { RedisStore, type RedisReply } from 'rate-limit-redis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import { isSoak } from '../soak.ts';

interface ExpressApp {
  set(name: string, value: string): ExpressApp;
  use(limiter: unknown, handler: RequestListener): ExpressApp;
  listen(port: number, host: string): Server;
}
interface Lock {
  extend(ms: number): Promise<Lock>;
  unlock(): Promise<void>;
}
interface Locks {
  lockWithOptions(name: string, ms: number, options: object): Promise<Lock>;
}
type RedlockClass = new (clients: Redis[], options: object) => Locks;

// These two come without types.
const require = createRequire(import.meta.url);
const express = require('express') as () => ExpressApp;
const Redlock = require('redlock') as RedlockClass;

/** More than the 128 keys of the SDK's atomic changes. */
export const batchKeys = 150;

export interface Instance {
  /**
   * - A limiter returns `admitted` or `refused` for the client `name`, whose limit is 100.
   * - A lock returns the times from and until which it was held, in milliseconds since 1970.
   * - A cache stores {@link batchKeys} keys that begin with `name`, and returns how many of them it reads back.
   */
  step(name: string): Promise<string>;
  close(): void;
}

export interface Application {
  readonly name: string;
  readonly kind: 'limiter' | 'lock' | 'cache';
  /** What must be installed, if it is missing. */
  readonly missing?: string | undefined;
  start(url: string): Instance | Promise<Instance>;
}

const connect = (url: string): Redis => new Redis(url).on('error', () => undefined);

function flexibleLimiter(url: string): Instance {
  const storeClient = connect(url);
  const limiter = new RateLimiterRedis({ storeClient, points: 100, duration: 3600 });
  const refused = (reason: unknown): string => {
    if (reason instanceof RateLimiterRes) return 'refused';
    throw reason;
  };
  return {
    step: (name) => limiter.consume(name).then(() => 'admitted', refused),
    close: () => storeClient.disconnect(),
  };
}

async function expressLimiter(url: string): Promise<Instance> {
  const client = connect(url);
  const store = new RedisStore({ sendCommand: (name, ...args) => client.call(name, ...args) as Promise<RedisReply> });
  const keyGenerator = ({ path }: { path: string }): string => path;
  const limiter: unknown = rateLimit({ store, limit: 100, windowMs: 3_600_000, keyGenerator });
  const server = express()
    .set('env', 'test')
    .use(limiter, (_, response) => void response.end())
    .listen(0, '127.0.0.1');
  await once(server, 'listening');
  const step = async (name: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}`);
    const text = await response.text();
    if (response.status === 500) throw new Error(text);
    return response.ok ? 'admitted' : 'refused';
  };
  const close = (): void => {
    server.close().closeAllConnections();
    client.disconnect();
  };
  return { step, close };
}

function redlock(url: string): Instance {
  const client = connect(url);
  const locks = new Redlock([client], { retryDelay: 50, retryJitter: 50 });
  const step = async (): Promise<string> => {
    // Endless retries apply only here. Redlock releases a lock that it fails to extend, so `extend` would retry for ever.
    const acquired = await locks.lockWithOptions('redlock', 5000, { retryCount: -1 });
    const lock = await acquired.extend(5000);
    const from = Date.now();
    await sleep(5);
    const until = Date.now();
    await lock.unlock();
    return `${from} ${until}`;
  };
  return { step, close: () => client.disconnect() };
}

function keyv(url: string): Instance {
  const cache = createKeyv(url);
  cache.on('error', () => undefined);
  const step = async (name: string): Promise<string> => {
    const entries = Array.from({ length: batchKeys }, (_, value) => ({
      key: `keyv:${name}:${value}`,
      value,
      ttl: 600_000,
    }));
    await cache.setMany(entries);
    const found = await cache.getMany(entries.map(({ key }) => key));
    return String(found.filter((value, index) => value === index).length);
  };
  return { step, close: () => void cache.disconnect().catch(() => undefined) };
}

/** A program that gets its URL as an argument, and answers each line with the result of a step, or with `!` and an error. */
function program(path: string, ...args: string[]): Application['start'] {
  return (url) => {
    const child = spawn(path, [...args, url], { stdio: ['pipe', 'pipe', 'inherit'] });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const step = async (name: string): Promise<string> => {
      child.stdin.write(`${name}\n`);
      const { value = '!the program has ended' } = (await lines.next()) as { value?: string };
      if (value.startsWith('!')) throw new Error(value.slice(1));
      return value;
    };
    child.stdin.on('error', () => undefined);
    return { step, close: () => void child.kill('SIGKILL') };
  };
}

const works = (path: string, ...args: string[]): boolean => spawnSync(path, args).status === 0;
const python = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((folder) => join(folder, 'python3'))
  .find((path) =>
    works(path, '-c', 'import importlib.util as u; assert u.find_spec("redis") and u.find_spec("django")'),
  );

function inPython(source: string): Pick<Application, 'missing' | 'start'> {
  const loop = `
for line in sys.stdin:
    try: print(step(line.strip()), flush=True)
    except Exception as error: print('!' + repr(error), flush=True)`;
  const missing = python === undefined ? 'Python with redis and django' : undefined;
  return { missing, start: program(python ?? '', '-c', `import sys\n${source}${loop}`) };
}

const redisPyLock = `
import redis, time
client = redis.Redis.from_url(sys.argv[1])
def step(name):
    with client.lock('redis-py', timeout=5, sleep=0.05) as lock:
        lock.extend(1)
        start = time.time()
        time.sleep(0.005)
        return f'{start * 1000} {time.time() * 1000}'`;

const djangoCache = `
from django.conf import settings
settings.configure(CACHES={'default': {'BACKEND': 'django.core.cache.backends.redis.RedisCache', 'LOCATION': sys.argv[1]}})
from django.core.cache import cache
def step(name):
    entries = {f'django:{name}:{value}': [value] for value in range(${batchKeys})}
    cache.set_many(entries, 600)
    return sum(entries[key] == value for key, value in cache.get_many(entries).items())`;

function inPhp(step: string): Pick<Application, 'missing' | 'start'> {
  const imports = `foreach (['Container', 'Redis', 'Cache'] as $part) require_once "Illuminate/$part/autoload.php";`;
  const source = `${imports}
$servers = ['default' => ['url' => $argv[1] . '/1']];
// Like the request of a web page, each step has its own connection.
while ($name = trim(fgets(STDIN))) try {
  $redis = new Illuminate\\Redis\\RedisManager(new Illuminate\\Container\\Container, 'phpredis', $servers);
  $cache = new Illuminate\\Cache\\Repository(new Illuminate\\Cache\\RedisStore($redis));
  ${step}
  echo $result, "\\n";
} catch (Throwable $error) { echo '!', $error->getMessage(), "\\n"; }`;
  const isInstalled = works('php', '-r', `${imports} new Redis;`);
  const missing = isInstalled ? undefined : 'php-redis and php-illuminate-cache, -redis and -container';
  return { missing, start: program('php', '-r', source, '--') };
}

const laravelCache = `
  $entries = [];
  for ($value = 0; $value < ${batchKeys}; $value++) $entries["laravel:$name:$value"] = "value $value";
  $cache->putMany($entries, 600);
  $result = count(array_intersect_assoc($entries, $cache->many(array_keys($entries))));`;

const laravelLock = `
  $lock = $cache->lock('laravel', 5);
  $lock->block(60);
  $result = microtime(true) * 1000;
  usleep(5000);
  $result .= ' ' . microtime(true) * 1000;
  if (!$lock->release()) throw new Exception('the lock was not released');`;

function inRuby(): Pick<Application, 'missing' | 'start'> {
  const imports = `require 'active_support'; require 'active_support/cache'; require 'redis'`;
  const source = `${imports}
# A busy machine may need more than the default of one second.
cache = ActiveSupport::Cache::RedisCacheStore.new(url: ARGV[0], read_timeout: 30)
STDOUT.sync = true
STDIN.each_line(chomp: true) do |name|
  entries = (0...${batchKeys}).to_h { |value| ["rails:#{name}:#{value}", [value]] }
  cache.write_multi(entries)
  puts cache.read_multi(*entries.keys).count { |key, value| entries[key] == value }
end`;
  const missing = works('ruby', '-e', imports) ? undefined : 'ruby-activesupport and ruby-redis';
  return { missing, start: program('ruby', '-e', source) };
}

/** Only the soak runs these, because they need PHP and Ruby. */
const fromDebian = (): Application[] => [
  { name: "Laravel's cache", kind: 'cache', ...inPhp(laravelCache) },
  { name: "Laravel's lock", kind: 'lock', ...inPhp(laravelLock) },
  { name: "Rails's cache", kind: 'cache', ...inRuby() },
];

export const applications: readonly Application[] = [
  { name: 'rate-limiter-flexible', kind: 'limiter', start: flexibleLimiter },
  { name: 'rate-limit-redis', kind: 'limiter', start: expressLimiter },
  { name: 'redlock', kind: 'lock', start: redlock },
  { name: '@keyv/redis', kind: 'cache', start: keyv },
  { name: "redis-py's Lock", kind: 'lock', ...inPython(redisPyLock) },
  { name: "Django's cache", kind: 'cache', ...inPython(djangoCache) },
  ...(isSoak ? fromDebian() : []),
];
