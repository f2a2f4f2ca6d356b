import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Plan } from '../api/types.ts';
import { asSentence, formatBytes, formatCount, formatDuration, formatNames } from '../base/format.ts';
import { useAction } from '../base/hooks.ts';
import type { Session } from '../cluster/use-cluster.ts';
import { Confirm } from './confirm.tsx';
import { Icon } from './icon.tsx';
import { Badge, Card, Failure, Notice } from './layout.tsx';

/** The progress of a running move, with buttons for administrators. Shows nothing while all copies are in place. */
export function Rebalance({
  plan,
  session,
}: {
  readonly plan: Plan | undefined;
  readonly session: Session;
}): VNode | null {
  return plan === undefined || plan.state === 'still' ? null : <Move plan={plan} session={session} />;
}

function Move({ plan, session: { connection, caller } }: { readonly plan: Plan; readonly session: Session }): VNode {
  const action = useAction();
  const [isAsking, setAsking] = useState(false);
  const change = (name: string): void =>
    action.run(() => connection.json(`v1/cluster/plan/${name}`, { method: 'POST' }));
  const { state, copies, bytesLeft, secondsLeft, waitingFor, waitingForRoom, stalled } = plan;
  const isPaused = state === 'paused';
  const all = copies.moved + copies.left;
  const left = [bytesLeft && formatBytes(bytesLeft), secondsLeft && formatDuration(secondsLeft * 1000)].filter(Boolean);
  const buttons = caller.admin && (
    <>
      <button type="button" aria-disabled={action.isBusy} onClick={() => change(isPaused ? 'resume' : 'pause')}>
        <Icon name={isPaused ? 'play' : 'pause'} />
        {isPaused ? 'Resume' : 'Pause'}
      </button>
      <button type="button" aria-disabled={action.isBusy} onClick={() => setAsking(true)}>
        Cancel
      </button>
    </>
  );
  return (
    <Card title="Rebalance" aside={buttons}>
      <div class="body stack">
        <p class="row">
          <Badge tone={isPaused ? 'warning' : 'accent'}>{isPaused ? 'Paused' : 'Moving'}</Badge>
          <span>
            {formatCount(copies.moved)} of {formatCount(all)} replicas moved
          </span>
        </p>
        <progress aria-label="Replicas moved" max={all} value={copies.moved} />
        {left.length > 0 && <p class="muted">About {left.join(' and ')} left.</p>}
        {waitingFor.length > 0 && <Notice tone="warning">The move waits for {formatNames(waitingFor)}.</Notice>}
        {waitingForRoom && <Notice tone="warning">Paused for lack of disk space: {waitingForRoom.because}.</Notice>}
        {stalled && stalled.because !== waitingForRoom?.because && (
          <Notice tone="warning">
            No step for {formatDuration(stalled.seconds * 1000)}. {asSentence(stalled.because)}
          </Notice>
        )}
        <Failure error={action.error} />
      </div>
      {isAsking && (
        <Confirm
          title="Cancel the rebalance?"
          action="Cancel the rebalance"
          onEnd={(isConfirmed) => {
            setAsking(false);
            if (isConfirmed) change('call-off');
          }}
        >
          The replicas return to where they were. Nodes that have joined leave again, and nodes that were to leave stay.
        </Confirm>
      )}
    </Card>
  );
}
