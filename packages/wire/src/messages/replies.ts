/** The type of reply that each request between members gets, unless it is refused with `error`. */
import type { Message } from './message.ts';

const replyTypes = {
  'gossip-syn': 'gossip-ack',
  'gossip-summary': 'gossip-summary-ack',
  ping: 'pong',
  'replica-write': 'replica-write-reply',
  'replica-write-many': 'replica-write-many-reply',
  'replica-page': 'replica-write-reply',
  'repair-write': 'replica-write-reply',
  'hint-write': 'replica-write-reply',
  'replica-read': 'replica-read-reply',
  'hint-read': 'replica-read-reply',
  'replica-scan': 'replica-scan-reply',
  'group-scan': 'replica-scan-reply',
  'group-compare': 'group-compare-reply',
  'scan-values': 'scan-values-reply',
  prepare: 'prepare-reply',
  accept: 'accept-reply',
  'register-query': 'register-query-reply',
  'register-query-many': 'register-query-many-reply',
  'register-confirm': 'register-confirm-reply',
  'sibling-write': 'sibling-write-reply',
  change: 'change-reply',
  'ordered-changes': 'ordered-changes-reply',
  'attempt-query': 'attempt-reply',
  'atomic-step': 'atomic-step-reply',
  'tree-compare': 'tree-compare-reply',
  'tree-list': 'tree-list-reply',
  'tree-summary': 'tree-summary-reply',
  'tree-roots': 'tree-roots-reply',
  'tree-sketch': 'tree-sketch-reply',
  'record-offer': 'record-offer-reply',
  'purge-hints': 'purge-reply',
  'replica-watch': 'replica-watch-reply',
  'journal-read': 'journal-reply',
  'kept-journal-read': 'journal-reply',
  'keep-journal': 'journal-kept',
  'replica-read-many': 'replica-read-many-reply',
  'purge-seal': 'purge-reply',
  'purge-raise': 'purge-reply',
  'copy-range': 'copied-range',
  'change-log-read': 'change-log-page',
  'hand-over': 'handed-over',
  'room-request': 'room-report',
  'load-told': 'scaling-told',
  'absence-query': 'absence-reply',
  'centre-query': 'centre-report',
  'erasure-wanted': 'erasure-report',
  'erasure-poll': 'erasure-report',
  'activity-request': 'activity-report',
  'history-request': 'history-report',
  'topology-request': 'topology',
  'topology-prepare': 'topology-reply',
  'topology-accept': 'topology-reply',
  'topology-adopt': 'topology-adopted',
  'topology-delta-request': 'topology-delta',
  'topology-delta-prepare': 'topology-delta-promise',
  'topology-delta-accept': 'topology-reply',
  'topology-delta-adopt': 'topology-adopted',
} as const;

/** A request that gets a reply. */
export type Question = Extract<Message, { readonly type: keyof typeof replyTypes }>;
export type AnswerTo<Request extends Question> = Extract<
  Message,
  { readonly type: (typeof replyTypes)[Request['type']] }
>;

const replies: ReadonlySet<string> = new Set(['error', ...Object.values(replyTypes)]);

export function isReply({ type }: Message): boolean {
  return replies.has(type);
}

export function replyTypeOf({ type }: Question): Message['type'] {
  return replyTypes[type];
}
