/** A burst of calls that takes far longer than the default timeout waits in the client, and succeeds. */
import { connect } from '@kv/client-sdk';
import { collection, openDatabase } from '@kv/collections';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { startCluster } from '../running-cluster.ts';

it('makes 20,000 inserts of one Promise.all with the default options', { tags: 'soak', timeout: 900_000 }, async () => {
  await using running = await startCluster();
  await using kv = await connect(running.connection);
  const User = z.object({ email: z.string(), team: z.string() });
  const users = collection(User, { unique: { email: 'email' }, indexes: { byTeam: 'team' } });
  const db = await openDatabase(kv, 'app', { users });
  const inserted = await Promise.all(
    Array.from({ length: 20_000 }, (_, at) => db.users.insert({ email: `${at}@example.com`, team: `${at % 1000}` })),
  );
  expect(new Set(inserted).size).toBe(20_000);
});
