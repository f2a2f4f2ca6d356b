/** A bug in the pages of calls on many keys. */
import { createClientWith } from '@kv/client-sdk/core';
import type { PlantedBug } from '../scenario/planted-bug.ts';
import { withRecords } from './with-records.ts';

export const pageLacksOneQuorum: PlantedBug = {
  name: 'page-lacks-one-quorum',
  wrong: 'acknowledges a page although only one owner has its second key',
  // Only the SDK sends pages.
  createClient: createClientWith,
  memberFrame: (frame) =>
    withRecords(frame, (records) => records.map((record, at) => (at === 1 && records[0]) || record)),
};
