import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { useAction } from '../base/hooks.ts';
import { Failure } from '../parts/layout.tsx';
import { Brand } from './brand.tsx';

/** The codes with which a node refuses a missing or invalid token. */
export const refusedCodes = ['UNAUTHENTICATED', 'TOO_MANY_ATTEMPTS'];

interface Props {
  /** Why the last token stopped working. */
  readonly reason: Error | undefined;
  readonly onToken: (token: string) => Promise<void>;
}

export function SignIn({ reason, onToken }: Props): VNode {
  const [token, setToken] = useState('');
  const action = useAction();
  const submit = (event: Event): void => {
    event.preventDefault();
    action.run(async () => {
      if (!/^kv_[!-~]+$/.test(token.trim())) throw new Error('this is not a token: a token begins with kv_');
      await onToken(token.trim());
    });
  };
  return (
    <main class="alone">
      <form class="card sign-in stack" onSubmit={submit}>
        <Brand />
        <h1>Sign in to {location.host}</h1>
        <label class="field">
          Access token
          <input
            type="password"
            placeholder="kv_…"
            autocomplete="off"
            autofocus
            required
            value={token}
            onInput={({ currentTarget }) => setToken(currentTarget.value)}
          />
        </label>
        <Failure error={action.error ?? reason} />
        <button type="submit" class="primary" aria-disabled={action.isBusy}>
          Sign in
        </button>
        <p class="muted">
          <code>kv token create</code> creates a token. The page keeps the token in memory only, and shows only the data
          that the token may read.
        </p>
      </form>
    </main>
  );
}
