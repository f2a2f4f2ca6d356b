/**
 * `GET /v1/cluster/plan` and `POST /v1/cluster/plan/{change}`: the rebalance. `GET /v1/cluster/ring`: the owners of
 * each partition.
 */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import type { PlanChange } from '@kv/cluster-node/internal';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { readParameters } from '../request/parameters.ts';
import { planSchema, ringSchema, type RingView, viewPlan } from './plan-schema.ts';
import { requireDecided } from './topology-answers.ts';

export interface PlanRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'topology' | 'plans'>;
}

const changes: readonly string[] = ['pause', 'resume', 'call-off'] satisfies PlanChange[];

export function addPlanRoutes(app: Hono<{ Bindings: HttpBindings }>, { member }: PlanRoutesDependencies): void {
  app.get(
    '/v1/cluster/plan',
    describeRoute({
      summary: 'Get the rebalance plan',
      operationId: 'getPlan',
      tags: ['cluster'],
      responses: { 200: jsonAnswer('The plan and its progress.', planSchema), ...problemResponses([400, 503]) },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      return context.json(viewPlan(member().plans.current(), member().topology));
    },
  );

  app.post(
    '/v1/cluster/plan/:change',
    describeRoute({
      summary: 'Pause, resume or cancel the rebalance',
      description:
        'A handover in progress finishes first. After `call-off` the replicas return to where they were: nodes that ' +
        'have joined leave again, and those that were to leave stay.',
      operationId: 'changePlan',
      tags: ['cluster'],
      parameters: [
        { name: 'change', in: 'path', required: true, schema: { type: 'string', enum: [...changes] } },
        timeoutParameter,
      ],
      responses: {
        200: jsonAnswer('The plan from now on.', planSchema),
        ...problemResponses([400, 404, 409, 503, 504]),
      },
    }),
    async (context) => {
      const { timeoutMs } = readParameters(context.env.incoming, ['timeout']);
      const change = context.req.param('change');
      if (!isPlanChange(change)) throw new Problem('NOT_FOUND', `the path must end with one of ${changes.join(', ')}`);
      const here = member();
      const result = await new Promise<TopologyChangeResult>((done) => here.plans.change(change, timeoutMs, done));
      requireDecided(result, here.topology, 'look at the plan to find out');
      return context.json(viewPlan(here.plans.current(), here.topology));
    },
  );

  app.get(
    '/v1/cluster/ring',
    describeRoute({
      summary: 'The owners of each partition',
      operationId: 'getRing',
      tags: ['cluster'],
      parameters: [
        {
          name: 'keyspace',
          in: 'query',
          schema: { type: 'string' },
          description: 'The name of the keyspace. Default: the oldest keyspace.',
        },
      ],
      responses: { 200: jsonAnswer('The owners of each partition.', ringSchema), ...problemResponses([400, 404, 503]) },
    }),
    (context) => {
      const { parameters } = readParameters(context.env.incoming, ['keyspace']);
      return context.json(viewRing(member().topology, parameters.get('keyspace')));
    },
  );
}

function isPlanChange(text: string): text is PlanChange {
  return changes.includes(text);
}

function viewRing(topology: ClusterNode['topology'], name: string | undefined): RingView {
  const { keyspaces, owners } = topology.state;
  const keyspace = name === undefined ? keyspaces[0] : topology.keyspace(name);
  if (keyspace === undefined) throw new Problem('UNKNOWN_KEYSPACE', `there is no keyspace ${JSON.stringify(name)}`);
  const namesOf = (ids: readonly string[]) => ids.map((id) => topology.member(id)?.name ?? null);
  const partitions = owners.map((_, partition) => {
    const present = { owners: namesOf(topology.owners(keyspace, partition)) };
    const move = topology.moveOf({ partition, keyspaceId: keyspace.id });
    if (move === undefined) return present;
    const goal = namesOf(topology.targetOwners(keyspace, partition));
    if (move.step === undefined) return { ...present, goal };
    const { kind, phase } = move.step;
    const [from, to] = [move.step.from, move.step.to].map((id) => topology.member(id ?? '')?.name);
    return {
      ...present,
      goal,
      step: { kind, phase, ...(from !== undefined && { from }), ...(to !== undefined && { to }) },
    };
  });
  return { epoch: topology.epoch, keyspace: keyspace.name, partitions };
}
