/** Watches all keys with a prefix. The client polls only when its consumer has taken all changes of the last reply. */
import { formatVersion } from '@kv/quorum';
import {
  ChangesFollower,
  type ChangesReply,
  type FeedOptions,
  type KeyState,
  type Message,
  type Segment,
} from '@kv/wire';
import { nameOfBytes, NewestStates, valueLengthsIn } from '@kv/wire/internal';
import { abortError } from '../routing/call-context.ts';
import { Poller } from '../routing/poller.ts';
import type { Verdict } from '../routing/request.ts';
import { toBase64url } from '../values/base64url.ts';
import { KvError } from '../values/errors.ts';
import { decodeKey, encodePrefix, type Key } from '../values/key.ts';
import { wrongType } from '../values/option-names.ts';
import { checkedSegment } from '../values/segment.ts';
import type { EntryReader } from './entry-reader.ts';
import { decodeCursor, type ScanEntry } from './scan.ts';
import { noAnswer } from './verdict.ts';
import { stallReporter, type WatchDependencies, type WatchOptions } from './watch.ts';

export interface ChangesOptions extends WatchOptions {
  /** Only keys with this prefix. Default: all keys. */
  readonly prefix?: Key | undefined;
  /** Only one of `count` equal shares of the keys, the same as in a scan. `index` counts from 0. */
  readonly segment?: Segment | undefined;
  /** `now` skips the listing, also after a `reset`. With a cursor, the feed continues there. Default: the keys are listed. */
  readonly start?: 'now' | undefined;
  /** False fetches only keys and metadata. Default true. */
  readonly values?: boolean | undefined;
  /**
   * The cursor of a change, from any process, with the same prefix, and with this segment or one that contains it. Default, also for null
   * and empty text: the present keys are listed first.
   */
  readonly cursor?: string | null | undefined;
  /**
   * Gets a newer cursor while the prefix has no changes, after all earlier changes are processed. Store it as you store the cursor of a
   * change, because resuming from an older cursor may cause a `reset`. The watch waits for the returned promise.
   */
  readonly onCursor?: ((cursor: string) => unknown) | undefined;
}

interface Resumable {
  /** Pass this cursor to resume after this change, or a little earlier. Store the cursor once the change is processed. */
  readonly cursor: string;
}

export type Change<Value, ListedKey extends Key = Key> = Resumable &
  (
    | ({ readonly type: 'set' } & ScanEntry<Value, ListedKey>)
    /** The key was deleted or has expired. `version` is that of the deletion or of the expired value, if it is still known. */
    | {
        readonly type: 'delete';
        readonly key: ListedKey;
        readonly value?: undefined;
        readonly version: string | undefined;
      }
    /**
     * `reset`: changes may be missing. All keys are listed again, and keys that the listing lacks are gone. With `start: 'now'` no
     * listing follows.
     * `synced`: a listing is complete.
     */
    | {
        readonly type: 'reset' | 'synced';
        readonly key?: undefined;
        readonly value?: undefined;
        readonly version?: undefined;
      }
  );

/** @throws KvError */
export async function* changesOf<Value>(
  dependencies: WatchDependencies,
  keyspace: string,
  reader: EntryReader<Value>,
  options: ChangesOptions,
): AsyncGenerator<Change<Value>, void, undefined> {
  const { nowMs, observed, ports, topology } = dependencies;
  const { signal, onCursor, onUnreadable } = options;
  const prefix = encodePrefix(options.prefix ?? '');
  // Any node can serve a prefix watch, so a random key spreads the watchers over the nodes.
  const poller = new Poller(dependencies, keyspace, ports.random.bytes(8));
  let handedOut = options.cursor === '' ? undefined : (options.cursor ?? undefined);
  const feed = feedOptionsOf(options);
  const follower = new ChangesFollower({ prefix, feed, cursor: handedOut, encode: toBase64url, decode: decodeCursor });
  const stalls = stallReporter(options);
  let newest = new NewestStates();
  for (;;) {
    const message = { ...follower.nextPoll(poller.waitMs), wantsUnreadable: true };
    const [reply, { keyspaceId }] = await poller.ask({ message, judge, signal, stalls });
    const readsLocally = topology().readsLocally(keyspaceId);
    const events = follower.eventsOf(reply);
    const last = events.length === 0 ? reply.states.at(-1) : undefined;
    const lengths = feed.values ? [] : valueLengthsIn(reply);
    for (const [at, state] of reply.states.entries()) {
      if (signal?.aborted === true) throw abortError({ signal });
      if (state.version !== undefined) observed(state.version);
      follower.deliver(state);
      // Advance to the reply's final cursor only at its last change. Otherwise a caller that resumes from an earlier change would miss the
      // rest.
      if (state === last) follower.end(reply, nowMs());
      // Skip states that are older than ones already delivered. `true` admits a state without a version, because here it means that the
      // key's tombstone was purged.
      if (readsLocally && !newest.admits(nameOfBytes(state.key), state, true)) continue;
      let change: Change<Value>;
      try {
        change = await changeOf(reader, state, follower.cursorText ?? '', lengths[at]);
      } catch (error) {
        if (!onUnreadable || !(error instanceof KvError)) throw error;
        onUnreadable(error);
        continue;
      }
      handedOut = change.cursor;
      yield change;
    }
    if (last === undefined) follower.end(reply, nowMs());
    if (events.includes('reset')) newest = new NewestStates();
    const cursor = follower.cursorText;
    if (cursor === undefined) continue;
    for (const type of events) yield { type, cursor };
    if (events.length === 0 && cursor !== handedOut && onCursor) await onCursor(cursor);
    handedOut = cursor;
  }
}

/** @throws KvError INVALID_OPTION */
function feedOptionsOf({ segment, start, values = true }: ChangesOptions): FeedOptions {
  if (start !== undefined && start !== 'now') {
    throw new KvError('INVALID_OPTION', "start must be 'now': to continue at an earlier change, pass its cursor");
  }
  if (typeof values !== 'boolean') throw wrongType('values must be true or false', values);
  return { startsNow: start === 'now', values, ...(segment !== undefined && { segment: checkedSegment(segment) }) };
}

/** @param lengths the sizes of the values, if their bytes were left out */
async function changeOf<Value>(
  reader: EntryReader<Value>,
  state: KeyState,
  cursor: string,
  lengths?: readonly number[],
): Promise<Change<Value>> {
  const key = decodeKey(state.key);
  if (state.values.length === 0)
    return { type: 'delete', key, version: state.version && formatVersion(state.version), cursor };
  // Use `Object.assign`, because a spread would read `value`, which throws if the siblings are unresolved.
  return Object.assign(await reader.changedOf(key, state, lengths), { type: 'set', cursor } as const);
}

function judge(answer: Message): Verdict<ChangesReply> {
  return answer.type === 'changes-reply' ? { type: 'settled', result: answer } : noAnswer(answer);
}
