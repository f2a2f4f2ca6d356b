import { expect, it } from 'vitest';
import { redisDatabasesOf, redisOptions } from './redis-options.ts';

it.each([
  [undefined, { 0: 'redis' }],
  ['1=cache, 9999=sessions', { 0: 'redis', 1: 'cache', 9999: 'sessions' }],
  ['0=app,1=app', { 0: 'app', 1: 'app' }],
])('--redis-databases %s maps numbers to keyspaces', (option, databases) => {
  const defaults = Object.fromEntries(Array.from({ length: 15 }, (_, index) => [index + 1, `redis-${index + 1}`]));
  const found = redisDatabasesOf(redisOptions.redisDatabases.parse(option));
  expect(Object.fromEntries(found)).toEqual({ ...defaults, ...databases });
});

it.each(['', 'cache', '1=', '=a', '-1=a', '01=a', '10000=a', '1=a,', '1=a=b', '1=a,1=b', '1=a b', '1=Cache', '1=a/b'])(
  '--redis-databases refuses "%s"',
  (option) => {
    const { error } = redisOptions.redisDatabases.safeParse(option);
    expect(error?.issues.map(({ message }) => message)).toEqual([expect.stringContaining('such as 1=cache')]);
  },
);
