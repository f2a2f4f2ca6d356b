/** `/v1/backups/{id}/log`: the commit log since a backup began, for `kv backup --follow`. */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute, resolver } from 'hono-openapi';
import { z } from 'zod';
import type { KeptLog } from '../../../backups/kept-log.ts';
import { keyspaceSchema } from '../cluster/status-schema.ts';
import { answerFile, describeBackup, fileAnswer, fileParameter, idOf, wholeNumberOf } from './backup-routes.ts';

const segmentsSchema = z.object({
  nowMs: z
    .number()
    .int()
    .meta({ description: 'The segments have every write that was acknowledged before this time.' }),
  segments: z.array(z.object({ name: z.string(), bytes: z.number().int() })),
  keyspaces: z
    .object({
      epoch: z.number().int(),
      changes: z.array(
        z.object({ epoch: z.number().int(), atMs: z.number().int(), keyspaces: z.array(keyspaceSchema) }),
      ),
    })
    .optional()
    .meta({ description: 'The changes after the epoch `keyspacesAfter`. Absent if this node does not know them all.' }),
});

const epochParameter = {
  name: 'keyspacesAfter',
  in: 'query',
  schema: { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER },
  description: 'An epoch. The answer also lists the later changes of keyspaces.',
} as const;

export function addLogRoutes(app: Hono<{ Bindings: HttpBindings }>, log: KeptLog): void {
  const path = '/v1/backups/:id/log';
  const done = (description: string) => ({ 204: { description } });

  const describeBegin = describeBackup('keepLog', 'Keeps the commit log from now on', done('The node keeps the log.'), [
    {
      name: 'beside',
      in: 'query',
      schema: { type: 'string', format: 'uuid' },
      description: 'The id of the preceding backup. The node stops keeping the log for all other backups.',
    },
  ]);
  app.post(path, describeRoute(describeBegin), async (context) => {
    await log.begin(idOf(context.req.param('id')), context.req.query('beside'));
    return context.body(null, 204);
  });

  const describeSegments = describeBackup(
    'listLog',
    'Lists the segments of the log',
    {
      200: { description: 'The oldest first.', content: { 'application/json': { schema: resolver(segmentsSchema) } } },
    },
    [epochParameter],
  );
  app.get(path, describeRoute(describeSegments), async (context) => {
    const after = context.req.query('keyspacesAfter');
    const epoch =
      after === undefined ? undefined : wholeNumberOf(after, 'keyspacesAfter must be an epoch (a whole number)');
    return context.json({ ...(await log.segments(idOf(context.req.param('id')), epoch)) });
  });

  const describeSegment = describeBackup('getLogSegment', 'A segment of the log', fileAnswer, [fileParameter]);
  app.get(`${path}/:file`, describeRoute(describeSegment), async (context) =>
    answerFile(await log.read(idOf(context.req.param('id')), context.req.param('file'))),
  );

  const describeDrop = describeBackup(
    'letLogSegmentGo',
    'Removes a segment that was copied',
    done('The segment is removed.'),
    [fileParameter],
  );
  app.delete(`${path}/:file`, describeRoute(describeDrop), async (context) => {
    await log.drop(idOf(context.req.param('id')), context.req.param('file'));
    return context.body(null, 204);
  });

  const describeEnd = describeBackup('endLog', 'Stops keeping the log', done('The kept log is removed.'));
  app.delete(path, describeRoute(describeEnd), async (context) => {
    await log.end(idOf(context.req.param('id')));
    return context.body(null, 204);
  });
}
