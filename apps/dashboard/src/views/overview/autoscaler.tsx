import { describeScaling } from '@kv/admin-client';
import type { VNode } from 'preact';
import type { Status } from '../../api/types.ts';
import { asSentence, plural } from '../../base/format.ts';
import { Badge, Card } from '../../parts/layout.tsx';

const weekdayAndTime = new Intl.DateTimeFormat('en-GB', { weekday: 'long', hour: '2-digit', minute: '2-digit' });

export function Autoscaler({ scaling, idleCores }: Pick<Status, 'scaling' | 'idleCores'>): VNode {
  const { members, decision, decidedBy } = scaling;
  return (
    <Card title="Autoscaler" aside={modeOf(scaling)}>
      <div class="body stack">
        {decision === undefined ? (
          <p class="muted">No decision yet. The nodes first measure their load.</p>
        ) : (
          <>
            <p class="figure">
              {decision.members === members ? 'Keep' : decision.members > members ? 'Grow to' : 'Shrink to'}{' '}
              {plural(decision.members, 'node')}
            </p>
            <p class="muted">
              {asSentence(decision.because)} {decidedBy !== undefined && `Decided by ${decidedBy}.`}
            </p>
          </>
        )}
        {describeScaling(scaling, (inMs) => weekdayAndTime.format(Date.now() + inMs), idleCores).map((line) => (
          <p class="muted" key={line}>
            {asSentence(line)}
          </p>
        ))}
      </div>
    </Card>
  );
}

function modeOf({ decision, paused }: Status['scaling']): VNode | undefined {
  if (paused === true) return <Badge tone="warning">Paused</Badge>;
  if (decision === undefined) return undefined;
  if (!decision.acts) return <Badge>Advice only</Badge>;
  return decision.needed === undefined ? <Badge tone="good">On</Badge> : <Badge tone="warning">At its maximum</Badge>;
}
