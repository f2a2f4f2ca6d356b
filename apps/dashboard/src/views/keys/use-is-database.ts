import type { Keys } from '../../api/keys.ts';
import { may } from '../../api/rights.ts';
import type { Caller, Keyspace } from '../../api/types.ts';
import { bytesOf } from '../../base/bytes.ts';
import { type Loaded, useLoad } from '../../base/hooks.ts';

/** Each database of collections has this key: see docs/formats/collections.md. */
const catalogKey = bytesOf('~catalog');

/** Finds out whether the keyspace is a database of collections. A token that may not see the catalog gets false. */
export function useIsDatabase(keys: Keys, { name, mode }: Keyspace, caller: Caller): Loaded<boolean> {
  return useLoad(
    async (signal) => {
      if (mode !== 'strong') return false;
      if (may(caller, 'get', name, catalogKey))
        return (await keys.read(catalogKey, undefined, signal)).values.length > 0;
      return may(caller, 'scan', name, catalogKey) && keys.isListed(catalogKey, signal);
    },
    [],
    [],
  );
}
