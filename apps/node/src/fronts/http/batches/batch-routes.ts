/**
 * `POST /v1/keyspaces/{keyspace}/batch`: many independent operations in one request. It is not a transaction: each
 * operation has its own outcome, and a concurrent reader may see any subset of them.
 */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { checkBatchHeaders } from '../keys/key-request.ts';
import type { KeyRoutesDependencies } from '../keys/key-routes.ts';
import { enter, readAdmittedBody } from '../request/admission.ts';
import { arrivalOf } from '../request/arrival.ts';
import { readParameters } from '../request/parameters.ts';
import { keyspaceOf } from '../request/request-target.ts';
import { traceparentOf } from '../request/traces.ts';
import { describeBatch } from './batch-openapi.ts';
import { BatchRun } from './batch-run.ts';
import { batchSchema, readOperationsBody } from './batch-schema.ts';

export interface BatchRoutesDependencies extends KeyRoutesDependencies {
  /** Converts the error of an operation to a problem that is safe to send. */
  readonly problemOf: (error: unknown) => Problem;
}

function resultsBody(outcomes: readonly Buffer[]): Buffer<ArrayBuffer> {
  const separator = Buffer.from(',\n');
  const items = outcomes.flatMap((outcome) => [separator, outcome]).slice(1);
  return Buffer.concat([Buffer.from('{"results":['), ...items, Buffer.from(']}\n')]);
}

export function addBatchRoutes(app: Hono<{ Bindings: HttpBindings }>, dependencies: BatchRoutesDependencies): void {
  const { callerOf, nameOf, maxValueBytes, problemOf } = dependencies;

  app.post('/v1/keyspaces/:keyspace/batch', describeRoute(describeBatch), async (context) => {
    const { incoming } = context.env;
    const { path, timeoutMs } = readParameters(incoming, ['timeout']);
    checkBatchHeaders(incoming);
    const keyspace = keyspaceOf(path);
    const entrance = dependencies.entrance();
    // The body may consist entirely of values, so it is admitted like a put.
    const share = await enter(context.env, entrance, 'put', keyspace, maxValueBytes);
    if (!entrance.knows(keyspace)) {
      throw new Problem('UNKNOWN_KEYSPACE', `there is no keyspace ${JSON.stringify(keyspace)}`);
    }
    const bytes = await readAdmittedBody(incoming, entrance, share, keyspace, maxValueBytes);
    const { operations } = readOperationsBody(bytes, batchSchema);
    if (operations.some(({ type }) => type === 'get')) entrance.admission.scanToo(share);
    const grow = (more: number): void => entrance.admission.grow(share, more);
    const shared = {
      keyspace,
      traceparent: traceparentOf(incoming),
      tenant: share.tenant,
      arrivedAt: arrivalOf(incoming),
      isPaged: true,
    };
    const options = { shared, timeoutMs, answerBytes: maxValueBytes, grow };
    const run = new BatchRun({ entrance, caller: callerOf(incoming), nameOf, problemOf }, options);
    const headers = { 'content-type': 'application/json', 'cache-control': 'no-cache' };
    return new Response(resultsBody(await run.all(operations)), { headers });
  });
}
