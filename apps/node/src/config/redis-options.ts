/** The options of the Redis protocol. */
import { keyspaceNameForm } from '@kv/cluster-node/internal';
import { z } from 'zod';
import { addressForm, isAddress } from '../base/address-forms.ts';

const isPair = (item: string): boolean => keyspaceNameForm.test(/^(?:0|[1-9]\d{0,3})=(.*)$/.exec(item)?.[1] ?? '');
const pairsOf = (text: string): string[] => text.split(',').map((item) => item.trim());

type RedisOptions = Record<'redis' | 'redisDatabases', z.ZodOptional<z.ZodString>> & {
  redisScripts: z.ZodOptional<z.ZodEnum<{ on: 'on'; off: 'off' }>>;
};

export const redisOptions: RedisOptions = {
  redis: z
    .string({ error: addressForm })
    .refine(isAddress, { error: addressForm })
    .optional()
    .meta({ value: 'HOST:PORT', description: 'also serve Redis clients on this address' }),
  redisDatabases: z
    .string({ error: 'must be a string such as 1=cache,2=sessions' })
    .refine((text) => pairsOf(text).every(isPair) && readPairs(text).size === pairsOf(text).length, {
      error: 'must map numbers from 0 to 9999, each only once, to valid keyspace names, such as 1=cache,2=sessions',
    })
    .optional()
    .meta({
      value: 'N=KEYSPACE,…',
      description:
        'the keyspaces that Redis clients choose with `SELECT`; by default 0 is `redis`, and 1 to 15 are `redis-1` to `redis-15`',
    }),
  redisScripts: z
    .enum(['on', 'off'], { error: 'must be on or off' })
    .optional()
    .meta({ value: 'on|off', description: 'whether Redis clients may run Lua scripts; if not given: on' }),
};

/** The keyspaces of the databases 0 to 15, unless the option names others. A node creates only these by itself. */
export const redisKeyspaces: readonly string[] = Array.from({ length: 16 }, (_, number) =>
  number === 0 ? 'redis' : `redis-${number}`,
);

/** Returns the keyspace of each database number. */
export function redisDatabasesOf(option: string | undefined): Map<number, string> {
  return new Map([...redisKeyspaces.entries(), ...(option === undefined ? [] : readPairs(option))]);
}

function readPairs(text: string): Map<number, string> {
  const pairs = pairsOf(text).map((item) => item.split('='));
  return new Map(pairs.map(([number, keyspace = '']) => [Number(number), keyspace]));
}
