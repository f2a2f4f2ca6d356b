/** Bugs that show only to the watchers of a strong keyspace. */
import { RegisterRead, Voters } from '@kv/quorum';
import type { JournalEntry, Message } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';
import { withParts } from '../watches/watch-parts.ts';

/** Watchers get a value that only one acceptor may hold. The gets of clients still ask a majority. */
export const watchTellsAccepted: PlantedBug = {
  name: 'watch-tells-accepted',
  wrong: 'tells a watcher a value that one owner has accepted, before it is committed',
  strategies(defaults) {
    let isForWatch = false;
    const marking = withParts(({ coordinator }) => ({
      coordinator: {
        get: ((...given) => {
          isForWatch = true;
          try {
            coordinator.get(...given);
          } finally {
            isForWatch = false;
          }
        }) as typeof coordinator.get,
      },
    }));
    return {
      ...marking(defaults),
      registerRead: (voters) => new RegisterRead(isForWatch ? new Voters(voters.all.slice(0, 1)) : voters),
    };
  },
};

/** Watchers of keys and watchers of a prefix use separate coordinators, so they do not share their reads. */
export const watchersReadApart: PlantedBug = {
  name: 'watchers-read-apart',
  wrong: 'reads a hot key for several watchers at the same time, so that their rounds compete with its writers',
  strategies: (defaults) => ({
    ...defaults,
    watches(parts) {
      const create = defaults.watches;
      const [ofKeys, ofPrefixes] = [create(parts), create(parts)];
      ofKeys.pollChanges = ofPrefixes.pollChanges.bind(ofPrefixes);
      for (const hook of ['tick', 'onTopology', 'stop'] as const) {
        const own = ofKeys[hook].bind(ofKeys);
        ofKeys[hook] = () => {
          own();
          ofPrefixes[hook]();
        };
      }
      return ofKeys;
    },
  }),
};

/** Such an entry looks like that of a deletion, which a client has made. */
function asRemoval({ version, ...entry }: JournalEntry): JournalEntry {
  return {
    ...entry,
    isExact: false,
    ...(version && { version: { ...version, actor: version.actor.replace(/^0{32}$/, '1'.repeat(32)) } }),
  };
}

export const anyEntryDeletes: PlantedBug = {
  name: 'any-entry-deletes',
  wrong: 'reports a key without a value as deleted, also after the entry of a refused condition or an unfinished write',
  strategies: withParts(({ peers }) => ({
    peers: {
      ask: ((request) => {
        const answered: typeof request.answered = (answer) => {
          const reply: Message = answer;
          request.answered(
            reply.type === 'journal-reply' ? { ...answer, entries: reply.entries.map(asRemoval) } : answer,
          );
        };
        peers.ask({ ...request, answered });
      }) as typeof peers.ask,
    },
  })),
};
