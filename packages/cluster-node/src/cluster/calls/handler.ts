/** How a member serves one type of message from other members, and from itself. */
import type { AnswerTo, Message, MessageType, Question } from '@kv/wire';
import type { KeyspaceKind } from '../../base/keyspace-kind.ts';
import type { RequestedKey } from '../../base/range.ts';

/** What a member is asked, as it sees it: with all of these fields, whoever asks. */
export interface InboundRequest {
  /** Who asks; `undefined`: the member itself. */
  readonly from: string | undefined;
  readonly keyspaceId: number;
  /** Of the topology that it was planned with; `undefined`: the current one. */
  readonly epoch: number | undefined;
  readonly message: Message;
  /** Monotonic milliseconds after which the answer is of no use. */
  readonly deadline: number;
  /** Of the span because of which it is asked. */
  readonly traceparent: string | undefined;
  /** By this member's own repair, which may look at what is lost here: it brings that back. Other members cannot say so. */
  readonly isRepair: boolean;
}

export type Reply = (answer: Message) => void;

/** The conditions for serving a message about a range. If one fails, the request is refused and nothing is done. */
export interface Requirements {
  /** `owner`: this member must own the range. */
  readonly servedBy: 'owner' | 'anybody';
  readonly kinds: readonly KeyspaceKind[];
  /** The error code for a keyspace of another kind. */
  readonly otherwise: 'WRONG_MODE' | 'MALFORMED';
  /** True if a former owner still serves the member that takes the range over from it. */
  readonly orReceiver: boolean;
  /** True if the request is refused for keys that this member has lost to disk damage. */
  readonly needsIntact: boolean;
}

export const atOwner: Requirements = {
  servedBy: 'owner',
  kinds: ['plain', 'siblings', 'strong'],
  otherwise: 'MALFORMED',
  orReceiver: false,
  needsIntact: false,
};

export const atAnyMember: Requirements = { ...atOwner, servedBy: 'anybody' };

export interface Handler<Request extends Message = Message> {
  /** Absent: the message is about no range, or `serve` checks that itself. */
  readonly requires?: Requirements;
  /** True if the request only reads values. Its reply is then replaced by `BUSY` while the link to the sender is full. */
  readonly returnsValues?: boolean;
  /**
   * Calls `reply` at most once.
   * @param target the range and key of the message. A field that the message lacks is undefined
   */
  serve(message: Request, target: RequestedKey, reply: Reply, request: InboundRequest): void;
  /** Checks another member's reply to this type of message before this member uses it. Default: every reply is valid. */
  isValidReply?(reply: Request extends Question ? AnswerTo<Request> : never): boolean;
}

export type Handlers = { readonly [Type in MessageType]?: Handler<Extract<Message, { readonly type: Type }>> };

const failures: ReadonlySet<string> = new Set(['rejected', 'unknown', 'unavailable', 'repair-incomplete', 'timed-out']);

/** The failure that an answer reports, for the span of the request; `undefined`: it reports none. */
export function failureIn(answer: Message): string | undefined {
  if (answer.type === 'error') return answer.code;
  return 'outcome' in answer && failures.has(answer.outcome) ? answer.outcome : undefined;
}
