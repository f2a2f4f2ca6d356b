import type { VNode } from 'preact';
import type { Status } from '../../api/types.ts';
import {
  asSentence,
  formatBytes,
  formatCount,
  formatDuration,
  formatLatency,
  formatRate,
  orDash,
  plural,
} from '../../base/format.ts';
import { linkTo } from '../../base/route.ts';
import { type Member, sumOf } from '../../cluster/members.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Charts } from '../../parts/charts.tsx';
import { HealthBanner } from '../../parts/health-banner.tsx';
import { kindOf } from '../../parts/keyspace.tsx';
import { Badge, Card, Facts } from '../../parts/layout.tsx';
import { NewKeyspace } from '../../parts/new-keyspace.tsx';
import { Rebalance } from '../../parts/rebalance.tsx';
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
          <MemberTable members={cluster.members} />
          <Keyspaces {...props} />
        </div>
        <div class="stack wide">
          <Repair members={cluster.members} />
          <Autoscaler scaling={status.scaling} />
        </div>
      </div>
    </>
  );
}

function Keyspaces(props: ClusterViewProps): VNode {
  const { keyspaces, cluster, status } = props;
  const traffic = new Map(cluster.activity?.keyspaces.map(({ name, total }) => [name, total]));
  return (
    <Card title="Keyspaces" aside={<NewKeyspace {...props} />}>
      <table>
        <thead>
          <tr>
            <th>Name</th>
            <th>Kind</th>
            <th class="number optional">Copies</th>
            <th class="number">Keys</th>
            <th class="number">Size</th>
            <th class="number optional">Time to live</th>
            <th class="number">Ops/s</th>
            <th class="number optional">p99</th>
          </tr>
        </thead>
        <tbody>
          {keyspaces.map((keyspace) => {
            const { name, replicas, ttlMs } = keyspace;
            const { perSecond, p99Ms } = traffic.get(name) ?? {};
            const size = status.estimatedSizes?.find((each) => each.keyspace === name);
            return (
              <tr key={name}>
                <th scope="row">
                  <a href={linkTo({ view: 'keys', keyspace: name })}>{name}</a>
                </th>
                <td>{kindOf(keyspace)}</td>
                <td class="number optional">{replicas}</td>
                <td class="number">{orDash(size?.keys, formatCount)}</td>
                <td class="number">{orDash(size?.bytes, formatBytes)}</td>
                <td class="number optional">{orDash(ttlMs, formatDuration)}</td>
                <td class="number">{orDash(perSecond, formatRate)}</td>
                <td class="number optional">{orDash(p99Ms, formatLatency)}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
      <p class="footnote">
        Each keyspace has {formatCount(status.partitions)} partitions. Keys and sizes are estimates. The size is what
        one copy takes in storage.
      </p>
    </Card>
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
          <Facts of={{ Hints: formatCount(hints), 'Repair debt': debt ?? '–' }} />
        </div>
        <p class="muted">
          {hints === 0 ? 'No write waits for its owner.' : `${formatBytes(hintBytes)} of writes wait for their owners.`}{' '}
          {debt !== undefined && `A difference between copies may have gone unnoticed for ${debt}.`}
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
          <p class="muted">No decision yet. The members first measure their load.</p>
        ) : (
          <>
            <p class="figure">
              {decision.members === members ? 'Keep' : decision.members > members ? 'Grow to' : 'Shrink to'}{' '}
              {plural(decision.members, 'member')}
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
