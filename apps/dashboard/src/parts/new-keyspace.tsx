import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { go } from '../base/route.ts';
import type { ViewProps } from '../cluster/view-props.ts';
import { FormDialog } from './form-dialog.tsx';
import { Icon } from './icon.tsx';

const kinds = [
  { name: 'Eventual', settings: {}, text: 'The last write wins. Writes go on while owners are down.' },
  { name: 'Strong', settings: { mode: 'strong' }, text: 'For conditions, counters, locks and atomic changes.' },
  { name: 'Siblings', settings: { conflict: 'siblings' }, text: 'Keeps concurrent writes, which you then merge.' },
] as const;

/** A button that creates a keyspace and then opens it. Only an administrator gets it. */
export function NewKeyspace({ session, keyspaces }: ViewProps): VNode | null {
  const [isOpen, setOpen] = useState(false);
  const [created, setCreated] = useState<string | undefined>(undefined);
  // The view of the keys knows the keyspace only after the next poll.
  const isListed = keyspaces.some(({ name }) => name === created);
  useEffect(() => {
    if (isListed) go({ view: 'keys', keyspace: created });
  }, [isListed]);
  const create = async (field: (name: string) => string): Promise<void> => {
    const { settings } = kinds.find(({ name }) => name === field('kind')) ?? kinds[0];
    const body = JSON.stringify({ ...settings, ...(field('copies') !== '' && { replicas: Number(field('copies')) }) });
    const headers = { 'content-type': 'application/json' };
    await session.connection.json(`v1/keyspaces/${field('name')}`, { method: 'PUT', headers, body });
    setCreated(field('name'));
    setOpen(false);
  };
  if (!session.caller.admin) return null;
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        <Icon name="plus" />
        New keyspace
      </button>
      {isOpen && (
        <FormDialog title="New keyspace" action="Create" onSubmit={create} onClose={() => setOpen(false)}>
          <label class="field">
            Name
            <input
              name="name"
              required
              pattern="[a-z0-9][a-z0-9._\-]{0,63}"
              title="Up to 64 of a-z, 0-9, dot, underscore and hyphen. It begins with a letter or a digit."
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
            />
          </label>
          <fieldset class="choices">
            <legend>Kind, which cannot be changed later</legend>
            {kinds.map(({ name, text }, at) => (
              <label key={name}>
                <input type="radio" name="kind" value={name} defaultChecked={at === 0} />
                <strong>{name}</strong> <span class="muted">{text}</span>
              </label>
            ))}
          </fieldset>
          <label class="field">
            Replicas of each key
            <input
              name="copies"
              type="number"
              min={1}
              max={7}
              placeholder="3, or one on each node if there are fewer"
            />
          </label>
        </FormDialog>
      )}
    </>
  );
}
