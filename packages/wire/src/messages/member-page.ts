/** The pages between nodes. See page.ts. */
import type { MessageLayouts } from '../layout/composites.ts';
import { type Refusal, requestMessages } from './any-request.ts';
import { type PagePart, partsLayout } from './page.ts';
import { registerMessages, type RegisterQuery, type RegisterQueryReply } from './register.ts';
import {
  replicaMessages,
  type ReplicaRead,
  type ReplicaReadReply,
  type ReplicaWrite,
  type ReplicaWriteReply,
} from './replica.ts';
import { type WriteManyMessage, writeManyMessages } from './write-many.ts';

export type PagedMessage =
  | ReplicaWrite
  | ReplicaWriteReply
  | ReplicaRead
  | ReplicaReadReply
  | RegisterQuery
  | RegisterQueryReply
  | Refusal
  | WriteManyMessage;

/** A coordinator's requests to one replica, or those of the replica's replies that became ready together. */
export interface MemberPage {
  readonly type: 'member-page';
  /** At least one. */
  readonly parts: readonly PagePart<PagedMessage>[];
}

const carried: MessageLayouts<PagedMessage> = {
  'replica-write': replicaMessages['replica-write'],
  'replica-write-reply': replicaMessages['replica-write-reply'],
  'replica-read': replicaMessages['replica-read'],
  'replica-read-reply': replicaMessages['replica-read-reply'],
  'register-query': registerMessages['register-query'],
  'register-query-reply': registerMessages['register-query-reply'],
  error: requestMessages.error,
  ...writeManyMessages,
};

export function fitsMemberPage(message: { readonly type: string }): message is PagedMessage {
  return message.type in carried;
}

export const memberPageMessages: MessageLayouts<MemberPage> = {
  'member-page': [225, { parts: partsLayout<PagedMessage>(carried) }],
};
