/** Rebuilds the index entries of a collection from its records. */
import { afterCollection, entriesPrefixOf, fillLockKey, repairKey } from '../format/keys.ts';
import type { RepairReport } from '../store/part.ts';
import type { Store } from '../store/store.ts';
import { mendFully } from './mending.ts';
import { pass, underLock } from './pass.ts';
import type { Table } from './table.ts';

/** The progress of a repair expires after a day, because the part that was checked may have been damaged since. */
const progressTtlMs = 86_400_000;

/** @throws CollectionError OUTDATED, INVALID_ARGUMENT if the database is closed; KvError */
export async function repair(store: Store, table: Table): Promise<RepairReport> {
  for (let repaired = 0; ;) {
    store.checkOpen();
    const result = await underLock(store, fillLockKey(table.name), (catalog, lost) => {
      const target = table.in(catalog);
      table.checkDeclared(catalog);
      return pass(store, lost, {
        range: { gt: entriesPrefixOf(table.name), lt: afterCollection(table.name) },
        mend: (row) => mendFully(store, table, target, row),
        key: repairKey(table.name),
        ttlMs: progressTtlMs,
        // An import gives the catalog another version, so progress that was imported does not count.
        revision: catalog.version,
        maxObstacles: Infinity,
        wrapsAround: true,
      });
    });
    repaired += result.repaired;
    if (result.version === undefined) continue;
    await store.keyspace.delete(repairKey(table.name));
    return { repaired, remaining: result.obstacles.map(({ problem }) => problem) };
  }
}
