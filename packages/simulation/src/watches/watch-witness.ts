/**
 * Stands between the watches of each node and the rest of the node. It checks that watchers share their reads, notes the ends of the
 * journals, and can make one member silent for watches only. Such a member goes on voting, so each of its writes is like the last one of an
 * owner that then dies.
 */
import type { Strategies } from '@kv/cluster-node';
import type { JournalPosition, Message } from '@kv/wire';
import { nameOfBytes } from '@kv/wire/internal';
import type { Replacements } from '../cluster/simulated-node.ts';
import type { Violation } from '../history/history.ts';
import { textOf } from '../history/fingerprint.ts';
import type { JournalledWrite } from './watch-record.ts';
import { type WatchesParts, withParts } from './watch-parts.ts';

type Journals = Parameters<Strategies['deadlines']>[0]['journals'];

export class WatchWitness {
  readonly violations: Violation[] = [];
  /** The id of the node whose change signals and journal are hidden from all watchers. */
  silent: string | undefined;
  /** The number of requests for the end of a journal so far. */
  asks = 0;
  /** By keyspace id: the number of replies in which a journal had a gap. */
  readonly gaps: Map<number, number> = new Map();
  /** The journals of each node's latest incarnation, by its id. */
  readonly #journals = new Map<string, Journals>();
  readonly #exactMembers: number | undefined;
  /** By keyspace id and node: the journal's end in the latest answered request, and the number of that request. */
  readonly #ends = new Map<number, Map<string, { readonly ask: number; readonly end: JournalPosition }>>();

  /** @param sharesPositions if true, cursors use the format of a large cluster, in which most nodes share one position */
  constructor(sharesPositions: boolean) {
    this.#exactMembers = sharesPositions ? 0 : undefined;
  }

  /** Wraps the replacements, so that this observer sits between the planted bug and the real parts of the node. */
  beneath(replacements: Replacements): Replacements {
    const strategies = (defaults: Strategies): Strategies => {
      const running = new Set<string>();
      const witnessed = withParts((parts) => ({
        coordinator: { get: this.#get(parts, running) },
        peers: { ask: this.#ask(parts) },
        exactMembers: this.#exactMembers,
      }))({
        ...defaults,
        deadlines: (parts) => {
          this.#journals.set(parts.self, parts.journals);
          return defaults.deadlines(parts);
        },
      });
      return replacements.strategies?.(witnessed) ?? witnessed;
    };
    return { ...replacements, strategies };
  }

  /** Returns the end of each node's journal, but only from requests that were made after the counter {@link asks} had this value. */
  endsSince(keyspaceId: number, asks: number): Map<string, JournalPosition> {
    const known = [...(this.#ends.get(keyspaceId) ?? [])];
    return new Map(known.flatMap(([member, { ask, end }]) => (ask > asks ? [[member, end]] : [])));
  }

  /** Returns the writes that the journal of this running node has. A journal that cannot be read has none. */
  async journalled(member: string, keyspaceId: number): Promise<JournalledWrite[]> {
    const journal = [...(this.#journals.get(member)?.all() ?? [])].find((each) => each.keyspaceId === keyspaceId);
    const writes: JournalledWrite[] = [];
    const everyKey = { prefix: new Uint8Array(0) };
    for (let position = journal?.header.trimmed ?? 0; journal !== undefined && position < journal.end;) {
      const reply = await journal.read({ journal: 0, position }, everyKey, 0).catch(() => undefined);
      if (reply?.through === undefined) break;
      writes.push(...reply.entries.flatMap(({ key, version }) => (version ? { key: textOf(key), version } : [])));
      ({ position } = reply.through);
    }
    return writes;
  }

  /** @param running the keys that this node is reading for watchers */
  #get({ coordinator }: WatchesParts, running: Set<string>): WatchesParts['coordinator']['get'] {
    return (request, done, refused) => {
      const name = `${request.keyspace}/${nameOfBytes(request.key)}`;
      if (running.has(name) && this.violations.length === 0) {
        const key = textOf(request.key);
        const message = `a node made two reads of ${key} for its watchers at the same time`;
        this.violations.push({ check: 'watch-shared', key, operations: [], message });
      }
      const ending =
        <Result>(end: ((result: Result) => void) | undefined) =>
        (result: Result): void => {
          running.delete(name);
          end?.(result);
        };
      running.add(name);
      try {
        coordinator.get(request, ending(done), ending(refused));
      } catch (error) {
        running.delete(name);
        throw error;
      }
    };
  }

  #ask({ peers }: WatchesParts): WatchesParts['peers']['ask'] {
    return (request) => {
      const { keyspaceId, to } = request;
      const message: Message = request.message;
      if (to === this.silent) return request.failed('unreachable', 'LINK_LOST');
      if (message.type !== 'journal-read' && message.type !== 'kept-journal-read') return peers.ask(request);
      const ask = message.after === undefined ? (this.asks += 1) : 0;
      const ends = this.#ends.getOrInsert(keyspaceId, new Map());
      const answered: typeof request.answered = (answer) => {
        const reply: Message = answer;
        const end = reply.type === 'journal-reply' ? reply.through : undefined;
        if (end === undefined) this.gaps.set(keyspaceId, (this.gaps.get(keyspaceId) ?? 0) + 1);
        else if (ask > (ends.get(to)?.ask ?? 0)) ends.set(to, { ask, end });
        request.answered(answer);
      };
      peers.ask({ ...request, answered });
    };
  }
}
