import { Fragment, type VNode } from 'preact';
import type { Keyspace, TryItNode, TryItState } from '../../api/types.ts';
import { formatRate, plural } from '../../base/format.ts';
import { useAction } from '../../base/hooks.ts';
import type { Member } from '../../cluster/members.ts';
import { Icon } from '../../parts/icon.tsx';
import { Badge, Card, Failure, Notice } from '../../parts/layout.tsx';
import { MemberBadge, MemberName } from '../../parts/member.tsx';
import { withClusterFaults } from './faults.ts';
import { byDataCentre, quorumWarningOf } from './quorum-warning.ts';

/** Sends the path of a button to the starter. */
export type Press = (path: string) => Promise<void>;

interface Props {
  readonly state: TryItState;
  readonly members: readonly Member[];
  readonly keyspaces: readonly Keyspace[];
  /** The name of the only node that the page can reach. Without this node, no button would work again. */
  readonly gateway: string | undefined;
  readonly press: Press;
}

export function Nodes({ state: { nodes, isAdding, isScaled }, members, keyspaces, gateway, press }: Props): VNode {
  const adding = useAction();
  const isBusy = isAdding || adding.isBusy;
  const staying = members.filter(({ change }) => change !== 'leaving').length;
  const hasSpare = !isScaled && keyspaces.every(({ replicas }) => replicas < staying);
  // A node that is about to join, or that the others have removed, has no replicas.
  const owners = withClusterFaults(nodes, members);
  const warning = keyspaces[0] && quorumWarningOf(owners, keyspaces[0].replicas);
  const add = (
    <button type="button" aria-disabled={isBusy} onClick={() => adding.run(() => press('nodes'))}>
      <Icon name="plus" />
      {isBusy ? 'Adding a node…' : 'Add a node'}
    </button>
  );
  return (
    <Card title="Nodes" aside={isScaled ? 'The autoscaler adds and removes them' : add}>
      <div class="body stack">
        {byDataCentre(nodes).map((group) => (
          <Fragment key={group[0]?.dataCentre}>
            <DataCentre nodes={group} {...{ gateway, press }} />
            <ul class="nodes">
              {group.map((node) => (
                <Node
                  key={node.name}
                  {...{ node, hasSpare, press }}
                  isGateway={node.name === gateway}
                  member={members.find(({ name }) => name === node.name)}
                />
              ))}
            </ul>
          </Fragment>
        ))}
        {warning && (
          <Notice tone={warning.tone}>
            <strong>{warning.headline}</strong> {warning.advice}
          </Notice>
        )}
        <Failure error={adding.error} />
      </div>
    </Card>
  );
}

/** The heading of the nodes in one data centre, with the button that kills or starts all of them. */
function DataCentre({
  nodes,
  gateway,
  press,
}: Pick<Props, 'gateway' | 'press'> & Pick<TryItState, 'nodes'>): VNode | null {
  const action = useAction();
  const name = nodes[0]?.dataCentre;
  if (name === undefined) return null;
  const runs = nodes.some(({ state }) => state === 'running');
  const mustStay = nodes.some((node) => node.name === gateway);
  return (
    <>
      <div class="row">
        <h3>{name}</h3>
        {!mustStay && (
          <button
            type="button"
            class={`push ${runs ? 'danger' : 'primary'}`}
            aria-disabled={action.isBusy || nodes.some(({ state }) => state === 'starting')}
            onClick={() => action.run(() => press(`data-centres/${name}/${runs ? 'kill' : 'start'}`))}
          >
            {runs ? 'Kill' : 'Start'} {name}
          </button>
        )}
      </div>
      <Failure error={action.error} />
    </>
  );
}

interface NodeProps {
  readonly node: TryItNode;
  readonly member: Member | undefined;
  /** True if enough members would remain for all copies. */
  readonly hasSpare: boolean;
  readonly isGateway: boolean;
  readonly press: Press;
}

function Node({
  node: { number, name, state, pid, isDiskHung },
  member,
  hasSpare,
  isGateway,
  press,
}: NodeProps): VNode {
  const action = useAction();
  const button = (path: string, label: string, look: string): VNode => (
    <button
      type="button"
      class={look}
      aria-label={`${label} ${name}`}
      aria-disabled={action.isBusy || state === 'starting'}
      onClick={() => action.run(() => press(`nodes/${number}/${path}`))}
    >
      {label}
    </button>
  );
  const figures = state === 'running' ? member?.figures : undefined;
  const load = figures
    ? `${formatRate(figures.total.perSecond)} ops/s · ${plural(figures.hints.count, 'hint')}`
    : 'no figures';
  return (
    <li class={state} aria-label={name}>
      <div class="row">
        <strong>
          <MemberName name={name} />
        </strong>
        {state === 'stopped' && <Badge tone="bad">Stopped</Badge>}
        {state === 'starting' && <Badge tone="accent">Starting</Badge>}
        {state === 'running' &&
          (member ? <MemberBadge member={member} /> : isDiskHung && <Badge tone="bad">Removed</Badge>)}
      </div>
      <p class="muted">
        {pid === undefined ? 'no process' : `process ${pid}`}
        <br />
        {isDiskHung ? <strong>its disk hangs</strong> : load}
      </p>
      {isGateway ? (
        <p class="muted">This node must keep running: the page reaches no other node.</p>
      ) : (
        <div class="row">
          {state === 'running' ? button('kill', 'Kill', 'danger') : button('start', 'Start', 'primary')}
          {state === 'running' &&
            (isDiskHung ? button('resume', 'Resume disk', 'primary') : button('hang', 'Hang disk', ''))}
          {state === 'running' &&
            !isDiskHung &&
            hasSpare &&
            member?.change !== 'leaving' &&
            button('remove', 'Remove', '')}
        </div>
      )}
      <Failure error={action.error} />
    </li>
  );
}
