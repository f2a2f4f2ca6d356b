import type { VNode } from 'preact';
import type { Status } from '../../api/types.ts';
import { asSentence, formatBytes, formatCount, formatDuration, plural } from '../../base/format.ts';
import { type Member, sumOf } from '../../cluster/members.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Charts } from '../../parts/charts.tsx';
import { DataCentres } from '../../parts/data-centres.tsx';
import { HealthBanner } from '../../parts/health-banner.tsx';
import { Badge, Card, Facts } from '../../parts/layout.tsx';
import { Rebalance } from '../../parts/rebalance.tsx';
import { KeyspaceTable } from './keyspace-table.tsx';
import { MemberTable } from './member-table.tsx';

export function Overview(props: ClusterViewProps): VNode {
  const { session, cluster, status } = props;
  return (
    <>
      <HealthBanner status={status} cluster={cluster} />
      <Rebalance plan={cluster.plan} session={session} />
      <Charts {...props} live={cluster.history} />
      <div class="columns">
        <div class="stack wide">
          <DataCentres status={status} />
          <MemberTable members={cluster.members} />
          <KeyspaceTable {...props} />
        </div>
        <div class="stack wide">
          <Repair members={cluster.members} />
          <Autoscaler scaling={status.scaling} />
        </div>
      </div>
    </>
  );
}

function Repair({ members }: { readonly members: readonly Member[] }): VNode {
  const hints = sumOf(members, (figures) => figures.hints.count);
  const hintBytes = sumOf(members, (figures) => figures.hints.bytes);
  const debts = members.flatMap(({ figures }) => figures?.repairDebtMs ?? []);
  const debt = debts.length === 0 ? undefined : formatDuration(Math.max(...debts));
  return (
    <Card title="Repair">
      <div class="body stack">
        <div class="figures">
          <Facts of={{ Hints: formatCount(hints), 'Replicas compared within': debt ?? '–' }} />
        </div>
        <p class="muted">
          {hints === 0 ? 'No write waits for its owner.' : `${formatBytes(hintBytes)} of writes wait for their owners.`}{' '}
          {debt !== undefined && 'Nodes compare their replicas in the background, and repair any difference.'}
        </p>
      </div>
    </Card>
  );
}

function Autoscaler({ scaling: { members, decision, decidedBy } }: Pick<Status, 'scaling'>): VNode {
  const mode = decision && (decision.acts ? <Badge tone="good">On</Badge> : <Badge>Advice only</Badge>);
  return (
    <Card title="Autoscaler" aside={mode}>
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
      </div>
    </Card>
  );
}
