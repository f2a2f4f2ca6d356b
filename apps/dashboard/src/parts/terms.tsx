/** Explains the words of the cluster that a visitor cannot know. */
import type { VNode } from 'preact';
import { useId } from 'preact/hooks';

export const votersExplained =
  'Up to five nodes are voters. A majority of them must agree when nodes, keyspaces or the owners of keys change.';

/** Its explanation appears under the pointer, and with the focus. */
export function Epoch({ number }: { readonly number: number }): VNode {
  const id = useId();
  return (
    <span class="term">
      <span tabIndex={0} aria-describedby={id}>
        epoch {number}
      </span>
      <span id={id} role="tooltip">
        The epoch is the version of the cluster's layout: its nodes, its keyspaces and the owners of keys. Each change
        of the layout raises it by one.
      </span>
    </span>
  );
}
