/**
 * What a keyspace promises of writes that meet: `plain`: the last one wins; `siblings`: they stand beside each other;
 * `strong`: its owners agree on each change.
 */
import type { KeyspaceSettings } from '@kv/wire';

export type KeyspaceKind = 'plain' | 'siblings' | 'strong';

export function kindOf({ mode, conflict }: Pick<KeyspaceSettings, 'mode' | 'conflict'>): KeyspaceKind {
  if (mode === 'strong') return 'strong';
  return conflict === 'siblings' ? 'siblings' : 'plain';
}
