/**
 * A keyspace's kind says how it resolves concurrent writes. `plain`: the last write wins. `siblings`: all of them are
 * kept. `strong`: the owners agree on each change.
 */
import type { KeyspaceSettings } from '@kv/wire';

export type KeyspaceKind = 'plain' | 'siblings' | 'strong';

export function kindOf({ mode, conflict }: Pick<KeyspaceSettings, 'mode' | 'conflict'>): KeyspaceKind {
  if (mode === 'strong') return 'strong';
  return conflict === 'siblings' ? 'siblings' : 'plain';
}
