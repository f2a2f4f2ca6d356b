import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { MemberFigures } from '../../api/types.ts';
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatLatency,
  formatRate,
  formatShare,
  orDash,
} from '../../base/format.ts';
import { linkTo } from '../../base/route.ts';
import { type Sample, sampleOf, withSample } from '../../cluster/history.ts';
import type { Member } from '../../cluster/members.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Charts } from '../../parts/charts.tsx';
import { HealthBanner } from '../../parts/health-banner.tsx';
import { Card, Empty, Facts } from '../../parts/layout.tsx';
import { MemberBadge } from '../../parts/member.tsx';
import { votersExplained } from '../../parts/terms.tsx';

export function MemberView(props: ClusterViewProps): VNode {
  const member = props.cluster.members.find(({ name }) => name === props.route.member);
  if (member !== undefined) return <Details key={member.id} {...props} member={member} />;
  return (
    <Empty icon="overview" title="The cluster has no such node">
      It may have left. <a href={linkTo({ view: 'overview' })}>See the nodes</a>
    </Empty>
  );
}

function Details({ member, ...props }: ClusterViewProps & { readonly member: Member }): VNode {
  const { name, address, dataCentre, rack, share, voter, health, figures, busyCores } = member;
  const [live, setLive] = useState<readonly Sample[]>([]);
  useEffect(() => {
    // A sample without figures keeps the legend from showing the last ones of a member that has stopped.
    const sample = figures === undefined ? { atMs: Date.now() } : sampleOf(figures, [member], Date.now());
    setLive((before) => withSample(before, sample));
  }, [props.cluster.activity?.atMs]);
  const facts = {
    State: <MemberBadge member={member} />,
    Address: address,
    ...(dataCentre && { 'Data centre': dataCentre }),
    ...(rack && { Rack: rack }),
    Release: figures?.version ?? '–',
    'Running for': orDash(figures?.uptimeMs, formatDuration),
    CPU: orDash(busyCores, (cores) => `${formatCount(100 * cores)} % of a core`),
    Memory: figures?.process
      ? `${formatBytes(figures.process.memoryBytes)} of ${formatBytes(figures.process.memoryLimitBytes)}`
      : '–',
    'Share of the replicas': formatShare(share),
    Voter: voter ? 'Yes' : 'No',
  };
  return (
    <>
      {(member.state !== 'up' || health?.reason || health?.overloaded || figures?.catchingUp) && (
        <HealthBanner status={props.status} cluster={props.cluster} />
      )}
      <section class="card" aria-label="The node">
        <div class="body">
          <Facts of={facts} />
        </div>
        <p class="footnote">{votersExplained}</p>
      </section>
      <Charts {...props} live={live} member={name} />
      <div class="columns">
        <Keyspaces figures={figures} />
        <Storage figures={figures} />
      </div>
    </>
  );
}

interface FiguresProps {
  /** Undefined if the member does not report. */
  readonly figures: MemberFigures | undefined;
}

function Keyspaces({ figures }: FiguresProps): VNode {
  return (
    <Card title="Busiest keyspaces" aside="as the coordinator">
      {figures === undefined || figures.keyspaces.length === 0 ? (
        <p class="body muted">
          {figures ? 'No requests in the last five seconds.' : 'The node has not reported its activity.'}
        </p>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Name</th>
              <th class="number">Ops/s</th>
              <th class="number">Failed/s</th>
              <th class="number optional">Bytes/s</th>
              <th class="number optional">Median</th>
              <th class="number">p99</th>
            </tr>
          </thead>
          <tbody>
            {figures.keyspaces.map(({ name, perSecond, failedPerSecond, bytesPerSecond, p50Ms, p99Ms }) => (
              <tr key={name}>
                <th scope="row">
                  <a href={linkTo({ view: 'keys', keyspace: name })}>{name}</a>
                </th>
                <td class="number">{formatRate(perSecond)}</td>
                <td class="number">{formatRate(failedPerSecond)}</td>
                <td class="number optional">{formatBytes(bytesPerSecond)}</td>
                <td class="number optional">{orDash(p50Ms, formatLatency)}</td>
                <td class="number">{orDash(p99Ms, formatLatency)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Card>
  );
}

function Storage({ figures }: FiguresProps): VNode {
  const facts = {
    Data: orDash(figures?.storedBytes, formatBytes),
    'Free disk': orDash(figures?.disk?.free, formatBytes),
    'Hints for others': orDash(figures?.hints.count, formatCount),
    'Replicas compared within': orDash(figures?.repairDebtMs, formatDuration),
  };
  return (
    <Card title="Storage">
      <div class="body figures paired">
        <Facts of={facts} />
      </div>
    </Card>
  );
}
