/** Watches as server-sent events. A stream makes the same long polls as the SDK, one after the other. */
import { createHash } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { HttpBindings } from '@hono/node-server';
import { type Entrance, type Operation, RequestError, type WatchEntrance } from '@kv/cluster-node';
import { compareVersions, formatVersion, parseVersion } from '@kv/quorum';
import { ChangesFollower, type FeedOptions, type KeyState, type TopologyKeyspace, type WatchReply } from '@kv/wire';
import { isNews, markOf, mayMissPurgeAfterMs, type StateMark, valueLengthsIn } from '@kv/wire/internal';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { keyForm } from '../keys/json-forms.ts';
import { contextText } from '../keys/key-answers.ts';
import { ask, type EntranceDependencies, learnKeyspace, type Sender, senderOf } from '../request/admission.ts';
import { booleanOf, encodingOf, readParameters, segmentOf } from '../request/parameters.ts';
import { onceEnded } from '../request/request-end.ts';
import { decodeKey, keyParameter, keyspaceOf } from '../request/request-target.ts';
import { cursorOf, itemText } from '../scans/scan-routes.ts';
import { type EventBatch, eventStream, failedStream, type ServerEvent } from './event-stream.ts';
import { describeChanges, describeWatch } from './watch-openapi.ts';

export interface WatchRoutesDependencies extends EntranceDependencies {
  readonly watches: () => WatchEntrance;
  readonly problemOf: (error: unknown) => Problem;
  /** Returns false if one more stream would leave too few connections for requests. Default: no limit. */
  readonly admitStream?: (socket: Duplex) => boolean;
}

type Encoding = 'base64url' | undefined;
/** Makes the next poll of a stream. */
type Poll = (entrance: Entrance, sender: Sender, keyspace: TopologyKeyspace | undefined) => Promise<EventBatch>;

/** An idle stream sends a comment at this interval. */
const waitMs = 5000;
/** The memory of an idle stream without its watcher: socket, parser, request and response. */
const streamBytes = 18 * 1024;

export function addWatchRoutes(app: Hono<{ Bindings: HttpBindings }>, dependencies: WatchRoutesDependencies): void {
  const serve = (env: HttpBindings, path: string, operation: Operation, poll: Poll): Promise<Response> =>
    openStream(env, dependencies, keyspaceOf(path), operation, poll).catch((error: unknown) => {
      const problem = dependencies.problemOf(error);
      return problem.status === 503 && env.incoming.headers.accept === 'text/event-stream'
        ? failedStream(problem)
        : problem.toResponse();
    });

  app.get('/v1/keyspaces/:keyspace/watch/:key{.*}', describeRoute(describeWatch), ({ env, req }) => {
    const { path, parameters } = readParameters(env.incoming, ['encoding']);
    const encoding = encodingOf(parameters);
    const key = decodeKey(path.split('/').slice(5).join('/'), encoding);
    return serve(env, path, { type: 'get', key }, keyPolls(key, encoding, req.header('last-event-id')));
  });

  app.get('/v1/keyspaces/:keyspace/changes', describeRoute(describeChanges), ({ env, req }) => {
    const { path, query, parameters } = readParameters(env.incoming, [
      'prefix',
      'segment',
      'start',
      'values',
      'cursor',
      'encoding',
    ]);
    const encoding = encodingOf(parameters);
    const prefix = keyParameter(query, 'prefix', encoding) ?? new Uint8Array(0);
    const cursor = req.header('last-event-id') || parameters.get('cursor');
    const feed = feedOptionsOf(parameters);
    return serve(env, path, { type: 'scan', prefix, values: feed.values }, changePolls(prefix, feed, encoding, cursor));
  });
}

/** @param operation the operation whose rights the stream needs. Each poll checks them again */
async function openStream(
  env: HttpBindings,
  dependencies: WatchRoutesDependencies,
  keyspace: string,
  operation: Operation,
  poll: Poll,
): Promise<Response> {
  const [entrance, watches] = [dependencies.entrance(), dependencies.watches()];
  entrance.authorize(dependencies.callerOf(env.incoming), keyspace, operation);
  await learnKeyspace(entrance, keyspace);
  const sender = senderOf(env.incoming, dependencies, keyspace);
  const share = entrance.admission.stream(sender.client, streamBytes);
  let hasEnded = false;
  onceEnded(env, () => {
    hasEnded = true;
    watches.release(sender.client);
    share.giveBack();
  });
  if (dependencies.admitStream?.(env.incoming.socket) === false) {
    throw new RequestError(
      'BUSY',
      'this node reserves its remaining connections for ordinary requests: watch at another node',
    );
  }
  // A poll after the request has ended would create a watcher that is never released.
  const never = (): Promise<never> => new Promise(() => undefined);
  const next = (): Promise<EventBatch> => poll(entrance, sender, entrance.topology.keyspace(keyspace));
  return eventStream(() => (hasEnded ? never() : next()), share, dependencies.problemOf);
}

/** @param knownId the id of the state that the client already has */
function keyPolls(key: Uint8Array, encoding: Encoding, knownId: string | undefined): Poll {
  let reply: Pick<WatchReply, 'watcher' | 'sent'> = { watcher: 0, sent: 0 };
  let last: StateMark | undefined;
  let lastKeyspaceId: number | undefined;
  return async (entrance, sender, keyspace) => {
    const keyspaceId = keyspace?.id;
    const { watcher, sent: received } = reply;
    const asked = watcher === 0 ? { add: [key], waitMs: 0 } : { add: [], waitMs };
    const poll = { type: 'watch', watcher, sequence: 0, received, remove: [], ...asked } as const;
    const { states, refused, stalled, ...next } = await ask(entrance, sender, poll, ['watch-reply']);
    reply = next;
    const [refusal] = refused;
    if (refusal !== undefined) throw new RequestError(refusal.code as RequestError['code'], refusal.message);
    // Another keyspace may now have the same name, and versions of different keyspaces cannot be compared.
    const state = states.find((each) => keyspaceId !== lastKeyspaceId || isNews(last, each));
    if (state === undefined) return { events: [], stalled };
    const readsLocally = keyspace?.readLevel.startsWith('local') === true;
    const id = idOf(state) + (readsLocally ? orderOf(state, keyspace) : '');
    if (readsLocally && last === undefined && isBehind(state, keyspace, knownId)) return { events: [], stalled };
    const isKnown = last === undefined && idOf(state) === knownId?.split('.')[0];
    [last, lastKeyspaceId] = [markOf(state), keyspaceId];
    return { events: isKnown ? [] : [{ id, data: stateText(state, encoding) }], stalled };
  };
}

/** @throws Problem INVALID_PARAMETER */
function feedOptionsOf(parameters: ReadonlyMap<string, string>): FeedOptions {
  const [start, segment] = [parameters.get('start'), segmentOf(parameters)];
  if (start !== undefined && start !== 'now') {
    throw new Problem('INVALID_PARAMETER', `start must be now, got ${JSON.stringify(start.slice(0, 40))}`);
  }
  return { startsNow: start === 'now', values: booleanOf(parameters, 'values') ?? true, ...(segment && { segment }) };
}

/** @throws Problem INVALID_CURSOR */
function changePolls(prefix: Uint8Array, feed: FeedOptions, encoding: Encoding, cursor: string | undefined): Poll {
  const encode = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');
  const follower = new ChangesFollower({ prefix, feed, cursor, encode, decode: cursorOf });
  let isFirst = true;
  return async (entrance, sender) => {
    // The first poll does not wait, so that the client gets the status line at once.
    const poll = follower.nextPoll(isFirst ? 0 : waitMs);
    isFirst = false;
    const reply = await ask(entrance, sender, poll, ['changes-reply']);
    const events: ServerEvent[] = [];
    let id = follower.cursorText;
    const lengths = feed.values ? [] : valueLengthsIn(reply);
    for (const [at, state] of reply.states.entries()) {
      follower.deliver(state);
      // The cursor keeps its position here, but its text changes if this state has an earlier deadline.
      const next = follower.cursorText;
      events.push({ id: next === id ? undefined : next, data: stateText(state, encoding, lengths[at]) });
      id = next;
    }
    for (const type of follower.eventsOf(reply)) events.push({ data: JSON.stringify({ type }) });
    follower.end(reply, Date.now());
    // Only the last event carries the advanced cursor. It is sent even without data, so that the cursor of a quiet prefix stays fresh.
    const data = events.pop()?.data;
    events.push({ id: follower.cursorText, data });
    return { events, stalled: reply.stalled };
  };
}

function idOf({ values }: KeyState): string {
  const versions = values.map(({ version }) => formatVersion(version));
  return versions.length > 1
    ? createHash('sha256').update(versions.join()).digest('base64url')
    : (versions[0] ?? 'absent');
}

/**
 * At a local level, a client may reconnect in a data centre that lacks its last state. So the id also has the keyspace and the highest
 * version.
 */
function orderOf({ version }: KeyState, { id }: TopologyKeyspace): string {
  return version === undefined ? '' : `.${id}.${formatVersion(version)}`;
}

/** True if the state is older than `knownId`. An absent key counts as older only if the known version is too recent to be purged. */
function isBehind({ version }: KeyState, { id, conflict }: TopologyKeyspace, knownId = ''): boolean {
  const [, keyspaceId, text] = /\.(\d+)\.([0-9a-f]{16}-[0-9a-f]{32})$/.exec(knownId) ?? [];
  // With siblings, a lower version need not be older, because deleting some siblings lowers the highest version.
  if (text === undefined || Number(keyspaceId) !== id || conflict === 'siblings') return false;
  const known = parseVersion(text);
  return version === undefined ? Date.now() - known.ms < mayMissPurgeAfterMs : compareVersions(version, known) < 0;
}

/**
 * Encodes a state as an event. A `set` event has the same fields as a scan item.
 * @param lengths the sizes of the values, if their bytes were left out
 */
function stateText(
  { key, values, version, context }: KeyState,
  encoding: Encoding,
  lengths?: readonly number[],
): string {
  const siblings = values.map(({ value, ...each }, at) => ({
    ...each,
    length: lengths?.[at] ?? value.length,
    ...(!lengths && { value }),
  }));
  const newest = siblings.at(-1);
  if (newest === undefined) {
    const known = { version: version && formatVersion(version), context: context && contextText(context) };
    return JSON.stringify({ type: 'delete', ...keyForm(key, encoding), ...known });
  }
  const item = itemText({ key, ...newest, ...(context && { siblings, context }) }, encoding);
  return `{"type":"set",${item.slice(1)}`;
}
