/** All messages, as one union discriminated by `type`. */
import { WireError } from '../bytes/errors.ts';
import { type MessageLayouts, struct } from '../layout/composites.ts';
import type { Layout } from '../layout/layout.ts';
import { constant } from '../layout/scalars.ts';
import { type Codec, partsOf } from '../layout/straight.ts';
import { type Refusal, requestMessages, type Traced } from './any-request.ts';
import { type AtomicMessage, atomicMessages } from './atomic.ts';
import { type Change, changeMessages, type ChangeReply } from './change.ts';
import { type ChangesMessage, changesMessages } from './prefix-watch.ts';
import { type ClientMessage, clientMessages } from './client.ts';
import { type Hello, helloMessages } from './hello.ts';
import { type ChangeKeyspace, keyspaceMessages } from './keyspace-change.ts';
import { type MemberMessage, memberMessages } from './member-messages.ts';
import { type OrderedChanges, orderedChangesMessages, type OrderedChangesReply } from './ordered-changes.ts';
import { type ClientScanMessage, scanMessages } from './scan.ts';
import { type SiblingMessage, siblingMessages } from './sibling.ts';
import { type TopologyMessage, topologyMessages } from './topology.ts';
import { topologyBehind } from './topology-register.ts';
import { type WatchMessage, watchMessages } from './watch.ts';

export type Message =
  | Hello
  | Refusal
  | Traced
  | ClientMessage
  | Change
  | ChangeReply
  | OrderedChanges
  | OrderedChangesReply
  | AtomicMessage
  | TopologyMessage
  | ChangeKeyspace
  | SiblingMessage
  | ClientScanMessage
  | WatchMessage
  | ChangesMessage
  | MemberMessage;
export type MessageType = Message['type'];

/** Clients get this message too, and their bundle has no `memberMessages`. */
const behindMessages = { 'topology-behind': topologyBehind };

/** The type codes are frozen: never change or reuse one. */
const layouts: MessageLayouts<Message> = {
  ...helloMessages,
  ...requestMessages,
  ...clientMessages,
  ...changeMessages,
  ...orderedChangesMessages,
  ...atomicMessages,
  ...topologyMessages,
  ...keyspaceMessages,
  ...behindMessages,
  ...siblingMessages,
  ...scanMessages,
  ...watchMessages,
  ...changesMessages,
  ...memberMessages,
};

/** The encoding of one message type. */
export interface MessageFormat {
  readonly type: MessageType;
  readonly code: number;
  readonly specification: Layout<Message>;
  readonly codec: Codec<Message>;
}

const formats = Object.entries<readonly [number, object]>(layouts).map(([type, [code, body]]) => {
  const layout = 'minSize' in body ? body : struct({ type: constant(type), ...body });
  return { type, code, ...partsOf(layout as unknown as Layout<Message>) } as MessageFormat;
});
const byType = new Map<string, MessageFormat>(formats.map((format) => [format.type, format]));
const byCode: (MessageFormat | undefined)[] = new Array<undefined>(256).fill(undefined);
for (const format of formats) byCode[format.code] = format;

/** @throws WireError UNKNOWN_MESSAGE */
export function formatOfType(type: string): MessageFormat {
  const format = byType.get(type);
  if (format !== undefined) return format;
  throw new WireError('UNKNOWN_MESSAGE', `needed a message type of this version, got ${JSON.stringify(type)}`);
}

/** @throws WireError UNKNOWN_MESSAGE */
export function formatOfCode(code: number): MessageFormat {
  const format = byCode[code];
  if (format !== undefined) return format;
  throw new WireError('UNKNOWN_MESSAGE', `needed a message type of this version, got the code ${code}`);
}
