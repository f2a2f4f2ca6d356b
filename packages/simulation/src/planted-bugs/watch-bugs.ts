/** Bugs that show only to watchers. */
import type { GetResult } from '@kv/cluster-node';
import { decodeChangesCursor, encodeChangesCursor, nameOfBytes } from '@kv/wire/internal';
import type { PlantedBug } from '../scenario/planted-bug.ts';
import { withFormerMembers, withParts, withPolls } from '../watches/watch-parts.ts';

function withoutListing(cursor: Uint8Array): Uint8Array {
  const { listing: _, ...following } = decodeChangesCursor(cursor);
  return encodeChangesCursor(following);
}

/** After a listing, the watcher continues from the current ends of the journals, so it misses the changes during the listing. */
export const positionsAfterListing: PlantedBug = {
  name: 'positions-after-listing',
  wrong: 'takes the positions of the journals after it has listed the keys',
  strategies: (defaults) => ({
    ...defaults,
    watches(parts) {
      const watches = defaults.watches(parts);
      const poll = watches.pollChanges.bind(watches);
      const hasListed = new Set<unknown>();
      watches.pollChanges = async (client, { cursor, ...request }) => {
        const ends =
          cursor !== undefined && hasListed.delete(client.from) ? (await poll(client, request)).cursor : undefined;
        const used = ends === undefined ? cursor : withoutListing(ends);
        const reply = await poll(client, used === undefined ? request : { cursor: used, ...request });
        if (reply.event === 'synced') hasListed.add(client.from);
        return reply;
      };
      return watches;
    },
  }),
};

export const watchReadsOneOwner: PlantedBug = {
  name: 'watch-reads-one-owner',
  wrong: 'reads a changed key for a watcher from one owner',
  strategies: withParts(({ coordinator }) => ({
    coordinator: {
      get: ((request, done, refused) =>
        coordinator.get(
          request.level === undefined ? request : { ...request, level: 'one' },
          done,
          refused,
        )) as typeof coordinator.get,
    },
  })),
};

/** Watchers are not told of keys without a version. A deleted key has no version once its tombstone is purged. */
export const skipsPurgedDeletions: PlantedBug = {
  name: 'skips-purged-deletions',
  wrong: 'does not tell a watcher of a deletion whose tombstone was purged before the watcher came back',
  strategies: withPolls((poll) => async (client, request) => {
    const reply = await poll(client, request);
    return { ...reply, states: reply.states.filter(({ version }) => version !== undefined) };
  }),
};

/** A node reads a key for watchers at most every 50 ms, and answers them from the last read in between. */
export const watchReusesRead: PlantedBug = {
  name: 'watch-reuses-read',
  wrong: 'answers the signal of a hot key with a read that began before the signal',
  strategies: withParts(({ clock, coordinator }) => {
    const last = new Map<string, { readonly at: number; readonly result: GetResult }>();
    const get: typeof coordinator.get = (request, done, refused) => {
      const [name, at] = [nameOfBytes(request.key), clock.monotonicMs()];
      const known = last.get(name);
      if (known !== undefined && at < known.at + 50) return done(known.result);
      const remember = (result: GetResult): void => {
        last.set(name, { at, result });
        done(result);
      };
      coordinator.get(request, remember, refused);
    };
    return { coordinator: { get } };
  }),
};

/** If entries of a journal were trimmed, the watcher silently continues from the journal's current end. */
export const skipsTrimmedEntries: PlantedBug = {
  name: 'skips-trimmed-entries',
  wrong: 'does not tell a watcher that entries of a journal were trimmed before it read them',
  strategies: withParts(({ peers }) => ({
    peers: {
      ask: ((request) => {
        const { message } = request;
        if (message.type !== 'journal-read') return peers.ask(request);
        const { after: _, afterEpoch: __, ...toEnd } = message;
        const again = { ...request, message: toEnd as typeof message };
        peers.ask({
          ...request,
          answered: (reply) => ('through' in reply ? request.answered(reply) : peers.ask(again)),
        });
      }) as typeof peers.ask,
    },
  })),
};

export const forgetsDepartures: PlantedBug = {
  name: 'forgets-departures',
  wrong: 'does not read the journal of a member that has left',
  strategies: withFormerMembers(() => false),
};

/** The journal entry is stored in a separate write after the record, so a crash or a read between the two writes misses the entry. */
export const entryAfterRecord: PlantedBug = {
  name: 'entry-after-record',
  wrong: 'stores an entry of a journal only after its record is durable',
  strategies: (defaults) => ({
    ...defaults,
    engine(engine) {
      const apply = engine.apply.bind(engine);
      engine.apply = (key, offered, decide, options) => {
        if (options?.alongside === undefined) return apply(key, offered, decide, options);
        const { alongside } = options;
        let entry: ReturnType<typeof alongside>;
        return apply(key, offered, decide, { ...options, alongside: (meta) => void (entry = alongside(meta)) }).then(
          (applied) => {
            for (const { key: other, value } of [entry ?? []].flat()) {
              (value === undefined ? engine.delete(other) : engine.put(other, value)).catch(() => undefined);
            }
            return applied;
          },
        );
      };
      return engine;
    },
  }),
};

export const logsNoExpiry: PlantedBug = {
  name: 'logs-no-expiry',
  wrong: 'does not move the deadlines that have passed into the journal',
  strategies: (defaults) => ({
    ...defaults,
    deadlines(parts) {
      const indexes = defaults.deadlines(parts);
      const tick = indexes.tick.bind(indexes);
      indexes.tick = () => {
        for (const { keyspaceId } of parts.journals.all())
          Object.assign(indexes.of(keyspaceId) ?? {}, { tick: () => undefined });
        tick();
      };
      return indexes;
    },
  }),
};

export const resetsAtExpiry: PlantedBug = {
  name: 'resets-at-expiry',
  wrong: 'lists all keys again instead of reporting that a value is gone',
  strategies: withPolls((poll) => async (client, request) => {
    const reply = await poll(client, request);
    if (reply.states.every(({ values }) => values.length > 0)) return reply;
    const { cursor: _, ...anew } = request;
    return { ...(await poll(client, anew)), event: 'reset' };
  }),
};
