/** Several changes of one key, which its owners make in this order and in one round. Only for nodes with the feature `release7`. */
import type { Receipt, Version } from '@kv/quorum';
import { list, type MessageLayouts, oneOf, optional, struct } from '../layout/composites.ts';
import { key, version } from '../layout/fields.ts';
import { constant, finite, u48 } from '../layout/scalars.ts';
import { type Change, changeCondition, type ChangeFailure, changeFailure, changeTo } from './change.ts';
import { receipt } from './receipt.ts';

/** A register remembers at least 16 operations, and a round holds two requests of this size. */
export const maxOrderedChanges = 15;

export interface OrderedChange extends Pick<Change, 'condition' | 'to' | 'deadline'> {
  /** Identifies the change. It is the same in every attempt, also if the change is later sent alone. */
  readonly operation: Version;
}

export interface OrderedChanges {
  readonly type: 'ordered-changes';
  readonly key: Uint8Array;
  /** At least one. Their operations rise. */
  readonly changes: readonly OrderedChange[];
}

/** The final outcome of one change. The fields are those of a `change-reply`. */
export type ChangeDecision =
  | { readonly outcome: 'applied'; readonly version: Version; readonly count?: number }
  | { readonly outcome: 'conflict'; readonly version?: Version };

export type OrderedChangesReply = {
  readonly type: 'ordered-changes-reply';
  /** In the order of the changes. A change without a decision has the outcome of the reply. */
  readonly decisions: readonly (ChangeDecision | undefined)[];
  readonly receipt: Receipt;
} & (
  | { readonly outcome: 'decided' }
  | { readonly outcome: 'unavailable'; readonly reason: ChangeFailure }
  | { readonly outcome: 'unknown'; readonly reason: ChangeFailure }
);

const change = struct<OrderedChange>({
  operation: version,
  condition: changeCondition,
  to: changeTo,
  deadline: optional(u48),
});
const decision = oneOf<ChangeDecision, 'outcome'>('outcome', {
  applied: [1, { version, count: optional(finite) }],
  conflict: [2, { version: optional(version) }],
});
const ofReply = {
  type: constant('ordered-changes-reply'),
  decisions: list(optional(decision), maxOrderedChanges),
  receipt,
};
const reply = oneOf<OrderedChangesReply, 'outcome'>('outcome', {
  decided: [1, ofReply],
  unavailable: [3, { reason: changeFailure, ...ofReply }],
  unknown: [4, { reason: changeFailure, ...ofReply }],
});

export const orderedChangesMessages: MessageLayouts<OrderedChanges | OrderedChangesReply> = {
  'ordered-changes': [38, { key, changes: list(change, maxOrderedChanges) }],
  'ordered-changes-reply': [39, reply],
};
