/**
 * The table of all requests that a client may send, with the kind, the rights, the work and the handler of each. The entrance
 * applies it, whichever protocol brought the request.
 */
import type { AtomicPart, ChangeTo, Message, Verb } from '@kv/wire';
import type { MessageType } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import type { Permission } from '../../services/access/access-control.ts';
import { type Action, keyspaceAction } from '../../services/access/audit.ts';
import type { ClientCall, HandlerParts } from './client-call.ts';
import { serveAtomicRead, serveGet, serveGetSiblings, serveScan } from './read-handlers.ts';
import { serveChangeKeyspace, serveTopology } from './topology-handlers.ts';
import type { WatchEntrance } from './watch-entrance.ts';
import type { Work } from './work-queue.ts';
import {
  changeWork,
  readWork,
  scanWork,
  workOfChange,
  workOfKeys,
  workOfRestore,
  workOfParts,
  writeWork,
} from './work.ts';
import {
  serveAtomicChange,
  serveChange,
  serveDelete,
  serveOrderedChanges,
  servePut,
  servePutSibling,
  serveRestorePage,
} from './write-handlers.ts';

/** Decides how much memory a request reserves. See admission.ts. */
export type RequestKind = 'read' | 'write' | 'scan' | 'poll' | 'topology';

/** The fields of a request that decide which rights it needs. A client's message can be passed as it is. */
export type Operation =
  | Message
  | { readonly type: 'get' | 'put' | 'delete'; readonly key: Uint8Array }
  | {
      readonly type: 'change';
      readonly key: Uint8Array;
      readonly to: Pick<ChangeTo, 'type'>;
      readonly wantCurrent: boolean;
    }
  | { readonly type: 'scan'; readonly prefix: Uint8Array; readonly values: boolean }
  | { readonly type: 'atomic-change'; readonly parts: readonly AtomicPart[] }
  | { readonly type: 'change-keyspace' };

export interface ClientRequest<Type extends MessageType = MessageType> {
  /** `none` means that the request holds too little memory to count. */
  readonly kind: RequestKind | 'none';
  /** The number of keys that a read reserves memory for. Default: one. */
  keys?(message: OfType<Message, Type>): number;
  /** The work for which the request may have to wait. Default: none, so it starts at once. */
  work?(message: OfType<Message, Type>, keyspaceId: number): Work | undefined;
  /** Returns the permissions that the caller needs. All of them are required. */
  rights(operation: OfType<Operation, Type>, keyspace: string): Permission | Permission[];
  /** Describes a request that changes the cluster. It is then logged with its caller, however it ends. */
  action?(message: OfType<Message, Type>): Action;
  /** Runs after the request was admitted and its rights were checked. */
  serve(message: OfType<Message, Type>, call: ClientCall, parts: HandlerParts, watches: WatchEntrance): void;
}

/** Like `Extract`, but also matches a union member whose `type` is itself a union. */
type OfType<Union, Type> = Union extends { readonly type: infer Own } ? (Type extends Own ? Union : never) : never;

const anyToken: Permission = { power: 'any' };
const admin: Permission = { power: 'admin' };

export const clientRequests: { readonly [Type in MessageType]?: ClientRequest<Type> } = {
  get: {
    kind: 'read',
    rights: ({ key }, keyspace) => ({ verbs: ['get'], keyspace, key }),
    work: () => readWork,
    serve: serveGet,
  },
  put: {
    kind: 'write',
    rights: ({ key }, keyspace) => ({ verbs: ['put'], keyspace, key }),
    work: () => writeWork,
    serve: servePut,
  },
  delete: {
    kind: 'write',
    rights: ({ key }, keyspace) => ({ verbs: ['delete'], keyspace, key }),
    work: () => writeWork,
    serve: serveDelete,
  },
  change: {
    kind: 'write',
    rights: ({ key, to, wantCurrent }, keyspace) => ({ verbs: verbsOfChange(to.type, wantCurrent), keyspace, key }),
    work: workOfChange,
    serve: serveChange,
  },
  'ordered-changes': {
    kind: 'write',
    rights: ({ key, changes }, keyspace) => [
      anyToken,
      ...changes.map(({ to }) => ({ verbs: verbsOfChange(to.type, false), keyspace, key })),
    ],
    work: () => changeWork,
    serve: serveOrderedChanges,
  },
  'get-siblings': {
    kind: 'read',
    rights: ({ key }, keyspace) => ({ verbs: ['get'], keyspace, key }),
    work: () => readWork,
    serve: serveGetSiblings,
  },
  'put-sibling': {
    kind: 'write',
    rights: ({ key, content }, keyspace) => ({ verbs: [content === undefined ? 'delete' : 'put'], keyspace, key }),
    work: () => writeWork,
    serve: servePutSibling,
  },
  'restore-page': {
    kind: 'write',
    rights: () => admin,
    work: ({ records }) => workOfRestore(records.length),
    serve: serveRestorePage,
  },
  'atomic-change': {
    kind: 'write',
    rights: ({ parts }, keyspace) => rightsOfParts(parts, keyspace),
    work: ({ parts, retry }, keyspaceId) => workOfParts(parts, keyspaceId, retry),
    serve: serveAtomicChange,
  },
  'atomic-read': {
    kind: 'read',
    keys: ({ keys }) => Math.max(1, keys.length),
    rights: ({ keys }, keyspace) => [anyToken, ...keys.map((key): Permission => ({ verbs: ['get'], keyspace, key }))],
    work: ({ keys }) => workOfKeys(keys.length),
    serve: serveAtomicRead,
  },
  scan: {
    kind: 'scan',
    rights: ({ prefix, values }, keyspace) => ({ verbs: values ? ['scan', 'get'] : ['scan'], keyspace, key: prefix }),
    work: () => scanWork,
    serve: serveScan,
  },
  watch: {
    kind: 'poll',
    // The handler checks the rights key by key, and refuses only the forbidden keys.
    rights: () => anyToken,
    serve: (poll, call, _parts, watches) => watches.keys(call, poll, call.answer, call.refuse),
  },
  changes: {
    kind: 'poll',
    rights: ({ prefix, options }, keyspace) => ({
      verbs: options?.values === false ? ['scan'] : ['scan', 'get'],
      keyspace,
      key: prefix,
    }),
    serve: (poll, call, _parts, watches) => watches.changes(call, poll, call.answer, call.refuse),
  },
  'topology-request': {
    kind: 'topology',
    rights: () => anyToken,
    serve: serveTopology,
  },
  'change-keyspace': {
    kind: 'none',
    rights: () => admin,
    action: ({ change }) => keyspaceAction(change),
    serve: serveChangeKeyspace,
  },
};

/** Stands for every message that is not in the table. */
const unlisted: ClientRequest = {
  kind: 'none',
  rights: () => admin,
  serve({ type }) {
    throw new RequestError('NOT_SUPPORTED', `a client may not send ${type}`);
  },
};

/** Returns the entry for a type of message. Pass its functions only messages of that type. */
export function clientRequest(type: MessageType): ClientRequest {
  return (clientRequests[type] as ClientRequest | undefined) ?? unlisted;
}

/** A change also reads the key if its answer has the sum of an addition, or the current value of a conflict. */
function verbsOfChange(to: ChangeTo['type'], wantCurrent: boolean): readonly Verb[] {
  if (to === 'add') return ['put', 'get'];
  return wantCurrent ? [to, 'get'] : [to];
}

/** A key that is only checked needs the right to read it. A request without keys still needs a valid token. */
function rightsOfParts(parts: readonly AtomicPart[], keyspace: string): Permission[] {
  const verbsOf = ({ to }: AtomicPart): readonly Verb[] => (to === undefined ? ['get'] : verbsOfChange(to.type, false));
  return [anyToken, ...parts.map((part) => ({ verbs: verbsOf(part), keyspace, key: part.key }))];
}
