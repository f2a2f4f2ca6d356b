/** The workloads on our store, through `@kv/client-sdk` and `@kv/collections`. */
import type * as Sdk from '@kv/client-sdk';
import type * as Collections from '@kv/collections';
import { z } from 'zod';
import { importFrom } from '../cluster/servers/checkout.ts';
import {
  anyKey,
  anyPage,
  anyPutKey,
  checkPage,
  newOrder,
  pageEntries,
  storePages,
  type Target,
  value,
  type Work,
} from './workloads.ts';

export async function openOurWork({ workload, addresses, checkout }: Target): Promise<Work> {
  const { connect, KvError } = await importFrom<typeof Sdk>('@kv/client-sdk', checkout);
  const collections = await importFrom<typeof Collections>('@kv/collections', checkout);
  const kv = await connect({ nodes: addresses });
  const explain: Work['explain'] = (error) => {
    if (error instanceof KvError) return { code: error.code, isUnknown: error.outcome === 'unknown' };
    return error instanceof collections.CollectionError ? { code: error.code, isUnknown: false } : undefined;
  };
  if (workload === 'transaction') return { explain, call: await openShop(kv, collections) };

  const isStrong = workload === 'strong-put' || workload === 'atomic';
  if (isStrong) await kv.keyspaces.ensure('strong', { mode: 'strong' });
  const keyspace = kv.keyspace(isStrong ? 'strong' : 'default');
  if (workload === 'atomic') {
    const call: Work['call'] = (timeoutMs) =>
      keyspace.atomic().increment(anyKey('a'), 1).increment(anyKey('b'), -1).commit({ timeoutMs });
    return { explain, call };
  }
  if (workload === 'scan') {
    await storePages((key) => keyspace.set(key, value, { w: 3, timeoutMs: 60_000 }));
    const call: Work['call'] = async (timeoutMs) => {
      const [prefix, entries]: [string, unknown[]] = [anyPage(), []];
      let cursor: string | undefined;
      // A node may end a page before its limit.
      do {
        const page = await keyspace.scanPage({ prefix, limit: pageEntries - entries.length, cursor, timeoutMs });
        entries.push(...page.entries);
        cursor = page.cursor;
      } while (entries.length < pageEntries && cursor !== undefined);
      checkPage(entries);
    };
    return { explain, call };
  }
  return { explain, call: (timeoutMs) => keyspace.set(anyPutKey(), value, { timeoutMs }) };
}

async function openShop(
  kv: Sdk.KvClient,
  { collection, counters, openDatabase, queue }: typeof Collections,
): Promise<Work['call']> {
  const User = z.object({ email: z.string(), team: z.string() });
  const db = await openDatabase(kv, 'shop', {
    users: collection(User, { unique: { email: 'email' }, indexes: { byTeam: 'team' } }),
    stock: counters(),
    mail: queue(z.object({ to: z.string() })),
  });
  return (timeoutMs) => {
    const { item, user, mail } = newOrder();
    return db.transaction(
      (tx) => {
        tx.stock.add(item, 1);
        tx.users.insert(user);
        tx.mail.enqueue(mail);
      },
      { timeoutMs },
    );
  };
}
