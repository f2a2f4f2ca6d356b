/** Consumers that keep a copy of a keyspace from its changes, while values are written, deleted and expire. */
import type { KvClient } from '@kv/client-sdk';
import { expect } from 'vitest';

const kinds = { plain: {}, strong: { mode: 'strong' }, siblings: { conflict: 'siblings' } } as const;
const names = Object.keys(kinds).map((kind) => `mirrored-${kind}`);

interface Mirror {
  readonly copy: Map<unknown, unknown>;
  readonly events: string[];
  readonly ended: Promise<unknown>;
}

export interface Mirrors extends AsyncDisposable {
  /** Call it before each restart. One value expires at about the time of the restart. */
  write(): Promise<void>;
  /** Waits until each copy has exactly the values that are left. No consumer may have got a `reset`. */
  expectComplete(): Promise<void>;
}

/** Follows a keyspace of each kind with each client. The first client writes. */
export async function startMirrors(clients: readonly [KvClient, ...KvClient[]]): Promise<Mirrors> {
  const [writer] = clients;
  const stop = new AbortController();
  for (const [kind, settings] of Object.entries(kinds))
    await writer.keyspaces.create(`mirrored-${kind}`, { ...settings, changesKeptMs: 3_600_000 });
  const mirrors = clients.flatMap((client) => names.map((name) => mirrorOf(client, name, stop.signal)));
  let round = 0;
  return {
    async write(): Promise<void> {
      round += 1;
      for (const keyspace of names.map((name) => writer.keyspace<number>(name))) {
        await keyspace.set(`kept/${round}`, round);
        await keyspace.set(`deleted/${round}`, round);
        await keyspace.set(`expiring/${round}`, round, { ttlMs: 3000 });
        const earlier = `deleted/${round - 1}`;
        await keyspace.delete(earlier, { context: (await keyspace.getEntry(earlier)).context });
      }
    },
    async expectComplete(): Promise<void> {
      const kept = Array.from({ length: round }, (_, index) => [`kept/${index + 1}`, index + 1] as const);
      const expected = { copy: new Map([...kept, [`deleted/${round}`, round]]), events: ['synced'] };
      for (const { copy, events } of mirrors) await expect.poll(() => ({ copy, events })).toEqual(expected);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      stop.abort();
      await Promise.all(mirrors.map(({ ended }) => ended));
    },
  };
}

function mirrorOf(client: KvClient, name: string, signal: AbortSignal): Mirror {
  const [copy, events] = [new Map<unknown, unknown>(), [] as string[]];
  const follow = async (): Promise<void> => {
    for await (const change of client.keyspace(name).changes({ signal })) {
      if (change.type === 'set') copy.set(change.key, change.value);
      else if (change.type === 'delete') copy.delete(change.key);
      else events.push(change.type);
    }
  };
  return { copy, events, ended: follow().catch((error: unknown) => signal.aborted || events.push(String(error))) };
}
