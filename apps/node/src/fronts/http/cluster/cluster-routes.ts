/** The front page, the health checks and the cluster status. */
import type { HttpBindings } from '@hono/node-server';
import type { NodeStatus } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { type Protection, statusSchema, viewStatus } from './status-schema.ts';

export interface ClusterRoutesDependencies {
  /** Undefined until the member is open. */
  readonly status: () => NodeStatus | undefined;
  /** Returns the reason why load balancers should avoid this node. See `Availability.whyAvoid`. Default: no reason. */
  readonly whyAvoid?: (keyspace: string | undefined) => string | undefined;
  /** Returns how the node is protected. Default: neither `--insecure` nor a certificate. */
  readonly protection?: () => Protection;
  /** True if the node still serves but is about to stop, so load balancers should avoid it. Default: false. */
  readonly isDraining?: () => boolean;
  /** A sentence that says what the node waits for before it opens its member. */
  readonly waiting?: () => string | undefined;
}

export function addClusterRoutes(
  app: Hono<{ Bindings: HttpBindings }>,
  {
    status,
    whyAvoid,
    protection = () => ({}),
    isDraining = () => false,
    waiting = () => undefined,
  }: ClusterRoutesDependencies,
): void {
  const plain = (description: string) =>
    ({ description, content: { 'text/plain': { schema: { type: 'string' } } } }) as const;

  app.get(
    '/',
    describeRoute({
      summary: 'Show a text summary of this node',
      tags: ['cluster'],
      responses: { 200: plain('Text.') },
    }),
    (context) => {
      const current = status();
      return context.text(current ? front(current, protection()) : `${waiting() ?? 'this node is starting'}\n`);
    },
  );

  app.get(
    '/livez',
    describeRoute({
      summary: 'Check that the process is alive',
      tags: ['cluster'],
      responses: { 200: plain('It answers.') },
    }),
    (context) => context.text('alive\n'),
  );

  app.get(
    '/readyz',
    describeRoute({
      summary: 'Check that the node serves requests',
      tags: ['cluster'],
      parameters: [
        {
          name: 'caught-up',
          in: 'query',
          schema: { type: 'string' },
          description:
            'If it is given, with any value, the node must also have the writes that it missed while it was down, paused or ' +
            'cut off. A replacement must have received the lost replicas. Ask every node before you stop the next one. ' +
            'If all data centres lack writes after an outage, one of them still passes.',
        },
        {
          name: 'healthy',
          in: 'query',
          schema: { type: 'string' },
          description:
            'For load balancers. If it is given, the node must also serve most partitions of the keyspaces with local ' +
            'levels in its data centre. If there are none, it must hear a majority of the voters. While most nodes are ' +
            'healthy, it must also have disk space and no corrupted data.',
        },
        {
          name: 'keyspace',
          in: 'query',
          schema: { type: 'string' },
          description: 'Like `healthy`, but the node must serve most partitions of this keyspace at its levels.',
        },
      ],
      responses: { 200: plain('It serves.'), ...problemResponses([404, 503]) },
    }),
    (context) => {
      const current = status();
      if (current?.ready === false && current.health?.reason !== undefined) {
        throw new Problem('NOT_READY', `this node does not serve: ${current.health.reason}`);
      }
      if (current?.ready !== true || isDraining()) {
        throw new Problem('NOT_READY', waiting() ?? 'this node is starting or stopping');
      }
      const { certificateExpires: expires } = protection();
      if (expires !== undefined && Date.parse(expires) < Date.now()) {
        throw new Problem('NOT_READY', `the certificate of this node, or its authority, expired on ${expires}`);
      }
      const { healthy, keyspace } = context.req.query();
      const problem = (healthy ?? keyspace) === undefined ? undefined : whyAvoid?.(keyspace);
      if (problem !== undefined) throw new Problem('NOT_READY', `this node is running, but ${problem}`);
      if (context.req.query('caught-up') !== undefined && !current.caughtUp) {
        throw new Problem('NOT_READY', 'this node serves, but is still catching up: do not stop another node yet');
      }
      return context.text('ready\n');
    },
  );

  app.get(
    '/v1/cluster/status',
    describeRoute({
      summary: 'The cluster as this node sees it',
      operationId: 'getClusterStatus',
      tags: ['cluster'],
      responses: { 200: jsonAnswer('Nodes, keyspaces, storage.', statusSchema), ...problemResponses([503]) },
    }),
    (context) => {
      const current = status();
      if (current === undefined) throw new Problem('NOT_READY', waiting() ?? 'this node is starting');
      return context.json(viewStatus(current, protection()));
    },
  );
}

function front(status: NodeStatus, { insecure, certificateExpires }: Protection): string {
  const { name, id, clusterId, address, epoch, members, keyspaces, ready, health } = status;
  const width = Math.max(...members.map((member) => member.name.length));
  const rows = members.map((member) => {
    const share = `${(member.share * 100).toFixed(1)} %`;
    return `  ${member.name.padEnd(width)}  ${member.address.padEnd(21)}  ${member.state.padEnd(7)}  ${share}`;
  });
  const isEncrypted = certificateExpires !== undefined;
  const url = `${isEncrypted ? 'https' : 'http'}://${address}`;
  const curl = isEncrypted ? 'curl --cacert ca.pem --cert admin.pem --key admin.key' : 'curl';
  return [
    ...(insecure === true ? ['INSECURE: whoever reaches this node may read and change everything', ''] : []),
    `cluster ${clusterId}, epoch ${epoch}`,
    `node    ${name} (${id}) at ${address}, ${ready ? 'serving' : health?.reason ? 'not serving' : 'not serving yet'}`,
    ...(health?.reason === undefined ? [] : [`problem ${health.reason}`]),
    '',
    ...rows,
    '',
    `keyspaces ${keyspaces.map((keyspace) => `${keyspace.name} (${keyspace.replicas} replicas)`).join(', ')}`,
    '',
    `put     ${curl} -X PUT ${url}/v1/keyspaces/${keyspaces[0]?.name ?? 'default'}/keys/hello -d world`,
    `browser ${url}/ui`,
    `status  ${url}/v1/cluster/status`,
    `metrics ${url}/metrics`,
    `api     ${url}/openapi.json`,
    '',
  ].join('\n');
}
