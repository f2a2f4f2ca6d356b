import type { VNode } from 'preact';
import type { Keyspace } from '../api/types.ts';
import { byName } from '../base/format.ts';

export function kindOf({ mode, conflict }: Keyspace): 'strong' | 'siblings' | 'eventual' {
  return conflict === 'siblings' ? 'siblings' : mode;
}

interface Props {
  readonly keyspaces: readonly Keyspace[];
  readonly chosen: Keyspace;
  readonly onChoose: (name: string) => void;
}

export function KeyspaceSelect({ keyspaces, chosen, onChoose }: Props): VNode {
  return (
    <select aria-label="Keyspace" value={chosen.name} onChange={({ currentTarget }) => onChoose(currentTarget.value)}>
      {keyspaces
        .map(({ name }) => name)
        .sort(byName)
        .map((name) => (
          <option key={name}>{name}</option>
        ))}
    </select>
  );
}
