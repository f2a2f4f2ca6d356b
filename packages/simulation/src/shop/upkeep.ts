/** The operator of the shop, who restores its database, drops an index or repairs the indexes while the programs work. */
import { type KvClient, KvError } from '@kv/client-sdk/core';
import { CollectionError } from '@kv/collections';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import { copyName, restoredMark, shopName } from './declaration.ts';
import type { Ledger } from './ledger.ts';
import type { Program } from './program.ts';

/** Prepares the copy that a restore puts in place: a shop of the old programs, with one user and no orders. */
export async function makeCopy(founder: Program): Promise<void> {
  const { db } = await founder.open(false, copyName);
  await founder.insist(() => db.users.put('a', { email: 'p' }));
  await founder.insist(() => db.stock.set(restoredMark, 1));
}

/** Makes the last step of `kv restore --keyspace`. */
export async function restore(operator: Program): Promise<void> {
  const { kv } = await operator.open(false);
  // If the copy's keyspace is gone, an earlier try has already renamed it.
  await operator.insist(() => unless('UNKNOWN_KEYSPACE', kv.keyspaces.rename(copyName, shopName, { replace: true })));
}

/** Drops an index that the new programs declare. They must go on writing, and each that starts declares the index again. */
export async function dropIndex(operator: Program): Promise<void> {
  const { db } = await operator.open(false);
  await operator.insist(() => db.dropIndex('orders', 'byCustomer'));
}

/** Damages the indexes as an import would, and repairs them. The auditor later verifies them. */
export async function damageAndRepair(operator: Program, ledger: Ledger, random: SeededRandom): Promise<void> {
  const { kv, db } = await operator.open(true);
  await operator.insist(() => damage(kv, random));
  for (;;) {
    try {
      const { remaining } = await operator.insist(() => db.repair());
      return ledger.sawProblems(remaining);
    } catch (error) {
      if (!(error instanceof CollectionError && error.code === 'CONTENDED')) throw error;
    }
  }
}

/** Removes no entry from the index of email addresses, because two users could then get the same address. */
async function damage(kv: KvClient, random: SeededRandom): Promise<void> {
  const keyspace = kv.keyspace(shopName);
  const { entries } = await keyspace.scanPage({ prefix: 'orders.', order: 'ascending' });
  const lost = entries.filter(() => random.chance(0.3));
  const strays = [`users.email.1/{s${random.pick(['p', 'q', 'z'])} }`, 'orders.byCustomer.1/{sa }a =none'];
  await Promise.all([
    ...lost.map(({ key, version }) => unless('CONFLICT', keyspace.delete(key, { ifMatch: version }))),
    ...strays.map((key) => unless('CONFLICT', keyspace.set(key, random.pick(['a', 'nobody']), { ifAbsent: true }))),
  ]);
}

async function unless(code: KvError['code'], call: Promise<unknown>): Promise<void> {
  await call.catch((error: unknown) => {
    if (!(error instanceof KvError && error.code === code)) throw error;
  });
}
