/** `PUT GET HEAD DELETE /v1/keyspaces/{keyspace}/keys/{key}`: raw bytes with their content type. */
import type { HttpBindings } from '@hono/node-server';
import type { ChangeRequest, ChangeResult, ClusterNode, GetResult } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { admitRead, admitWrite, readAdmittedBody } from './admitted.ts';
import { type Answer, toResponse } from './answer.ts';
import { changeHeaders } from './change-answers.ts';
import { isKnownToClient, readCondition } from './conditions.ts';
import { type NameOf, readAnswer } from './key-answers.ts';
import { operationIn } from './idempotency-key.ts';
import { describeDelete, describeGet, describeIncrement, describePut } from './key-openapi.ts';
import { readIncrementRequest, readKeyRequest, readPutRequest } from './key-request.ts';
import { memberKnowing } from './member-knowing.ts';
import { conditionOf, writeKey } from './write-key.ts';

export type CoordinatingMember = Pick<
  ClusterNode,
  'get' | 'put' | 'delete' | 'change' | 'topology' | 'refreshTopology' | 'admission'
>;

export interface KeyRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: (env: HttpBindings) => CoordinatingMember;
  readonly nameOf: NameOf;
  readonly maxValueBytes: number;
}

/** The braces let the key be empty or hold slashes here, so that it is refused with a reason and not as unknown. */
export const keyPath = '/v1/keyspaces/:keyspace/keys/:key{.*}';

const incrementPath = '/v1/keyspaces/:keyspace/keys/:key{.*}/increment';

/** Rejects with what the application turns into a problem. */
export type KeyHandler = (env: HttpBindings) => Promise<Answer>;

export type KeyHandlers = Readonly<Record<'GET' | 'PUT' | 'DELETE', KeyHandler>>;

/** These run for nearly every request, so they name each field: in Node 20 a spread followed by more fields can take microseconds. */
export function keyHandlers({ member, nameOf, maxValueBytes }: KeyRoutesDependencies): KeyHandlers {
  return {
    async GET(env) {
      const { keyspace, key, level, sloppy, timeoutMs, replicas: r } = readKeyRequest(env.incoming, 'r');
      const coordinator = await memberKnowing(member(env), keyspace);
      const share = admitRead(env, coordinator.admission);
      const result = await new Promise<GetResult>((resolve, reject) =>
        coordinator.get({ keyspace, key, level, sloppy, timeoutMs, r }, resolve, reject),
      );
      const { status, headers, value } = readAnswer(result, nameOf);
      const busy = coordinator.admission.brought(share, value.length);
      if (busy !== undefined) throw busy;
      if (isKnownToClient(env.incoming, headers['etag'])) return { status: 304, headers };
      headers['content-length'] = String(value.length);
      return { status, headers, body: value };
    },

    async PUT(env) {
      const { incoming } = env;
      const { request, ttlMs } = readPutRequest(incoming);
      const coordinator = await memberKnowing(member(env), request.keyspace);
      const condition = conditionOf(incoming, coordinator, request);
      const copies = copiesOf(coordinator, request.keyspace);
      const { bytes: value } = await readAdmittedBody(env, coordinator.admission, copies, maxValueBytes);
      const contentType = storedContentType(incoming.headers['content-type']);
      const to = { type: 'put', value, contentType, ttlMs } as const;
      return { status: 204, headers: await writeKey(coordinator, { request, condition, to }, nameOf) };
    },

    async DELETE(env) {
      const request = readKeyRequest(env.incoming, 'w');
      const coordinator = await memberKnowing(member(env), request.keyspace);
      const condition = conditionOf(env.incoming, coordinator, request);
      admitWrite(env, coordinator.admission, copiesOf(coordinator, request.keyspace));
      return {
        status: 204,
        headers: await writeKey(coordinator, { request, condition, to: { type: 'delete' } }, nameOf),
      };
    },
  };
}

export function addKeyRoutes(app: Hono<{ Bindings: HttpBindings }>, dependencies: KeyRoutesDependencies): void {
  const { member, nameOf } = dependencies;
  const handlers = keyHandlers(dependencies);

  app.get(keyPath, describeRoute(describeGet), ({ env }) => handlers.GET(env).then(toResponse));
  app.put(keyPath, describeRoute(describePut), ({ env }) => handlers.PUT(env).then(toResponse));
  app.delete(keyPath, describeRoute(describeDelete), ({ env }) => handlers.DELETE(env).then(toResponse));

  app.post(incrementPath, describeRoute(describeIncrement), async (context) => {
    const { incoming } = context.env;
    const { by, ttlMs, ...request } = readIncrementRequest(incoming);
    const coordinator = await memberKnowing(member(context.env), request.keyspace);
    admitWrite(context.env, coordinator.admission, copiesOf(coordinator, request.keyspace));
    const [condition, operation] = [readCondition(incoming), operationIn(incoming)];
    const to = { type: 'add', by, ...(ttlMs !== undefined && { ttlMs }) } as const;
    const change: ChangeRequest = { ...request, to, condition, operation };
    const result = await new Promise<ChangeResult>((resolve, reject) => coordinator.change(change, resolve, reject));
    const headers = changeHeaders(result, 'put', nameOf);
    // A retry of an increment whose sum is forgotten has succeeded too: an error would make its client add again.
    return context.json(result.outcome === 'applied' ? (result.count ?? null) : null, 200, headers);
  });
}

/** How often what is written to a keyspace is sent on; one that there is not refuses it anyway. */
export function copiesOf({ topology }: Pick<ClusterNode, 'topology'>, keyspace: string): number {
  return topology.keyspace(keyspace)?.replicas ?? 0;
}

/** What a client that names no type sends are bytes; curl's default for `-d` names a type that nobody chose. */
export function storedContentType(given: string | undefined): string {
  const type = given?.trim() ?? '';
  return type === '' || /^application\/x-www-form-urlencoded\s*(?:;|$)/i.test(type) ? 'application/octet-stream' : type;
}
