import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from '../../api/connection.ts';
import type { TryItState } from '../../api/types.ts';
import { formatClock, formatCount } from '../../base/format.ts';
import { pause, useAction, useIsVisible, useTask } from '../../base/hooks.ts';
import { linkTo } from '../../base/route.ts';
import type { Cluster } from '../../cluster/use-cluster.ts';
import { useHistory } from '../../cluster/use-history.ts';
import { useRing } from '../../cluster/use-ring.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Chart } from '../../parts/chart.tsx';
import { chartKinds } from '../../parts/chart-kinds.ts';
import { DataCentres } from '../../parts/data-centres.tsx';
import { HealthBanner } from '../../parts/health-banner.tsx';
import { Icon } from '../../parts/icon.tsx';
import { Card, Empty, Facts, Failure, Loading } from '../../parts/layout.tsx';
import { Rebalance } from '../../parts/rebalance.tsx';
import { RingDrawing } from '../../parts/ring-drawing.tsx';
import { withStarterAdvice, withStarterFaults } from './faults.ts';
import { Nodes, type Press } from './nodes.tsx';

export function TryIt(props: ClusterViewProps): VNode {
  const { session, cluster, status, keyspaces } = props;
  const { state, isGone, press } = useStarter(session.connection);
  const { samples } = useHistory(props, '5m', cluster.history);
  if (isGone) {
    return (
      <Empty icon="warning" title="The starter does not answer">
        These buttons belong to <code>kv start</code> or <code>npm start</code>. If you have started it again, reload
        this page.
      </Empty>
    );
  }
  if (state === undefined) return <Loading />;
  const [oldest] = keyspaces;
  const shown = { ...cluster, members: withStarterFaults(cluster.members, state.nodes) };
  const gateway = session.connection.isForwarded ? cluster.home : undefined;
  return (
    <>
      <HealthBanner status={withStarterAdvice(status, state.nodes)} cluster={shown} />
      <div class="columns try-it">
        <div class="stack wide">
          <Load load={state.load} press={press} hasCentres={status.dataCentres !== undefined} />
          <DataCentres status={status} />
          <Nodes {...{ state, keyspaces, press, gateway }} members={shown.members} />
          <div class="charts pair">
            <Chart kind={chartKinds.operations} history={samples} />
            <Chart kind={chartKinds.hints} history={samples} />
          </div>
          <Rebalance plan={cluster.plan} session={session} />
        </div>
        <div class="stack wide">
          {oldest && <SmallRing {...props} cluster={shown} keyspace={oldest.name} />}
          <Events events={cluster.events} />
        </div>
      </div>
    </>
  );
}

function useStarter(connection: Connection): { state: TryItState | undefined; isGone: boolean; press: Press } {
  const [{ state, isGone }, setAnswer] = useState<{ state?: TryItState; isGone: boolean }>({ isGone: false });
  const isVisible = useIsVisible();
  useTask(
    async (signal) => {
      while (isVisible && !signal.aborted) {
        const asked = await connection.askStarter<TryItState>('state', { signal }).catch(() => undefined);
        if (signal.aborted) return;
        setAnswer(asked === undefined ? { isGone: true } : { state: asked, isGone: false });
        await pause(500, signal);
      }
    },
    [connection, isVisible],
  );
  const press: Press = async (path) => {
    setAnswer({ state: await connection.askStarter(path, { method: 'POST', timeoutMs: 120_000 }), isGone: false });
  };
  return { state, isGone, press };
}

interface LoadProps extends Pick<TryItState, 'load'> {
  readonly press: Press;
  readonly hasCentres: boolean;
}

function Load({ load, press, hasCentres }: LoadProps): VNode {
  const { isRunning, keyspace, succeeded, failed } = load;
  const action = useAction();
  const button = (
    <button
      type="button"
      class={isRunning ? '' : 'primary'}
      aria-disabled={action.isBusy}
      onClick={() => action.run(() => press(isRunning ? 'load/stop' : 'load/start'))}
    >
      <Icon name={isRunning ? 'pause' : 'play'} />
      {isRunning ? 'Stop the load' : 'Start the load'}
    </button>
  );
  return (
    <Card title="Demo load" aside={button}>
      <div class="body stack">
        <div class="load">
          <p class="muted">
            One client sends about 200 reads and writes a second to the keyspace{' '}
            {succeeded > 0 ? <a href={linkTo({ view: 'keys', keyspace })}>{keyspace}</a> : keyspace}.{' '}
            {hasCentres ? (
              'Each data centre has replicas of this keyspace. Kill one data centre: requests go on in the other, and the writes wait for its return.'
            ) : (
              <>
                Kill one node or hang its disk: requests go on, and hints wait for the node's return. In a cluster that
                was started with <code>--heal-after 20s</code>, the others restore its replicas.
              </>
            )}
          </p>
          <div class="figures">
            <Facts of={{ Succeeded: formatCount(succeeded), Failed: formatCount(failed) }} />
          </div>
        </div>
        <Failure error={action.error} />
      </div>
    </Card>
  );
}

function SmallRing({ session, cluster, keyspace }: ClusterViewProps & { readonly keyspace: string }): VNode {
  const { value: ring } = useRing(session.connection, cluster, keyspace);
  const { members } = cluster;
  return (
    <Card title="The ring" aside={<a href={linkTo({ view: 'ring' })}>Open</a>}>
      {ring && (
        <RingDrawing ring={ring} members={members}>
          <strong class="huge">
            {members.filter(({ state }) => state === 'up').length}/{members.length}
          </strong>
          <span class="muted">nodes up</span>
        </RingDrawing>
      )}
    </Card>
  );
}

const shownEvents = 8;

function Events({ events }: Pick<Cluster, 'events'>): VNode {
  return (
    <Card title="What happened">
      <div class="body" role="log">
        {events.length === 0 && <p class="muted">Nothing has changed since you opened this page.</p>}
        <ol class="lines events">
          {events.slice(0, shownEvents).map(({ atMs, tone, text }) => (
            <li key={`${atMs} ${text}`}>
              <i class={`dot ${tone}`} />
              <span>{text}</span>
              <time class="muted push">{formatClock(atMs)}</time>
            </li>
          ))}
        </ol>
      </div>
    </Card>
  );
}
