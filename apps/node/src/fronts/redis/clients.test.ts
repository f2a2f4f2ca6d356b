/** Runs unmodified Redis client libraries and tools against a cluster. */
// @module-tag thorough
import { execFile, spawnSync } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { createClient, WatchError } from 'redis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster } from '../../testing/test-cluster.ts';

const run = promisify(execFile);
const works = (program: string, ...args: string[]) => spawnSync(program, args).status === 0;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ redisDatabases: '1=default' });
});
afterAll(() => cluster.close());

const port = (node = 0) => cluster.redisPorts[node]!;
const url = (node = 0) => `redis://127.0.0.1:${port(node)}`;

it('ioredis runs commands, pipelines, transactions and scans', async () => {
  const redis = new Redis(url(), { connectionName: 'test' });
  await Promise.all(Array.from({ length: 150 }, (_, index) => redis.set(`io:${index}`, index)));
  expect(await redis.multi().incr('io:1').rename('io:2', 'io:two').get('io:two').exec()).toEqual([
    [null, 2],
    [null, 'OK'],
    [null, '2'],
  ]);
  expect(new Set((await redis.scanStream({ match: 'io:*' }).toArray()).flat()).size).toBe(150);
  await expect(redis.lpush('list', 'a')).rejects.toThrow(/unknown command 'lpush': it is unsupported/);
  expect(await redis.quit()).toBe('OK');
});

it('node-redis notices that another node changed a watched key', async () => {
  const [first, second] = await Promise.all([0, 1].map((node) => createClient({ url: url(node) }).connect()));
  await first!.watch('watched');
  await second!.set('watched', 'theirs');
  await expect(first!.multi().set('watched', 'mine').exec()).rejects.toThrow(WatchError);
  expect(await first!.get('watched')).toBe('theirs');
  await Promise.all([first!.close(), second!.close()]);
});

const express = `
import { once } from 'node:events';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { createClient } from 'redis';
const client = await createClient({ url: process.argv[1] }).connect();
const store = new RedisStore({ client });
const app = express().use(session({ store, secret: 'test', resave: false, saveUninitialized: false }));
app.get('/', ({ session }, response) => response.json((session.visits = (session.visits ?? 0) + 1)));
const server = app.listen(0, '127.0.0.1');
await once(server, 'listening');
const page = 'http://127.0.0.1:' + server.address().port;
const first = await fetch(page);
const visits = [await first.json()];
const [cookie] = first.headers.get('set-cookie').split(';');
visits.push(await (await fetch(page, { headers: { cookie } })).json(), (await store.all())[0].visits);
await store.clear();
console.log(visits.join(' '), String(await store.length()));
process.exit();
`;

it('connect-redis keeps the sessions of express', async () => {
  const options = { cwd: import.meta.dirname };
  expect((await run(process.execPath, ['--input-type=module', '-e', express, url()], options)).stdout).toBe(
    '1 2 2 0\n',
  );
});

it.skipIf(!works('redis-cli', '--version'))('redis-cli writes and reads (needs redis-cli)', async () => {
  await run('redis-cli', ['-u', url(0), 'set', 'cli', 'héllo']);
  expect((await run('redis-cli', ['-3', '-u', url(2), 'get', 'cli'])).stdout).toBe('héllo\n');
  expect((await run('redis-cli', ['-u', url(1), '--scan', '--pattern', 'cl?'])).stdout).toBe('cli\n');
});

it.skipIf(!works('redis-benchmark', '--version'))(
  'redis-benchmark meets no error (needs redis-benchmark)',
  async () => {
    const options = ['-p', String(port()), '-t', 'set,get,incr,mset', '-n', '100', '-c', '10', '--csv'];
    const { stdout, stderr } = await run('redis-benchmark', options);
    expect(stderr).toBe('');
    expect(stdout.match(/^"[A-Z]+/gm)).toEqual(['"SET', '"GET', '"INCR', '"MSET']);
    expect((await run('redis-cli', ['-u', url(1), 'get', 'counter:__rand_int__'])).stdout).toBe('100\n');
  },
);

const django = `
import sys, redis
from django.conf import settings
settings.configure(CACHES={'default': {'BACKEND': 'django.core.cache.backends.redis.RedisCache', 'LOCATION': sys.argv[1]}})
from django.core.cache import cache
cache.set('user', {'name': 'Ada'}, 60)
cache.set_many({'a': 1, 'b': [2], **{f'n{n}': n for n in range(200)}}, 60)
assert cache.get('n199') == 199
print(cache.get('user'), cache.add('user', 0), cache.incr('a', 5), cache.get_many(['a', 'b', 'c']))
print(cache.touch('a', None), cache.delete('b'), cache.has_key('b'), cache.clear(), cache.get('user'))
print(redis.Redis.from_url(sys.argv[1], protocol=3).incr('visits'))
`;
const findsDjango = 'import importlib.util as u; assert u.find_spec("redis") and u.find_spec("django")';
const pythons = (process.env['PATH'] ?? '').split(delimiter).map((folder) => join(folder, 'python3'));
const python = pythons.find((program) => works(program, '-c', findsDjango));

it.skipIf(python === undefined)("redis-py serves Django's cache (needs Python with redis and django)", async () => {
  const { stdout } = await run(python!, ['-c', django, url()]);
  expect(stdout).toBe("{'name': 'Ada'} False 6 {'a': 6, 'b': [2]}\nTrue True False True None\n1\n");
});
