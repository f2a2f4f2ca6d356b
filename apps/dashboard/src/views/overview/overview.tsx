import type { VNode } from 'preact';
import { formatBytes, formatCount, formatDuration } from '../../base/format.ts';
import { type Member, sumOf } from '../../cluster/members.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Charts } from '../../parts/charts.tsx';
import { DataCentres } from '../../parts/data-centres.tsx';
import { HealthBanner } from '../../parts/health-banner.tsx';
import { Card, Facts } from '../../parts/layout.tsx';
import { Rebalance } from '../../parts/rebalance.tsx';
import { Autoscaler } from './autoscaler.tsx';
import { Erasure } from './erasure.tsx';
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
          <Autoscaler scaling={status.scaling} idleCores={status.idleCores} />
          <Erasure erasure={status.erasure} />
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
