/** `/v1/backups/{id}/log`: the commit log since a backup began, for `kv backup --follow`. */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute, resolver } from 'hono-openapi';
import { z } from 'zod';
import type { KeptLog } from '../../../backups/kept-log.ts';
import { answerFile, describeBackup, fileAnswer, fileParameter, idOf } from './backup-routes.ts';

const segmentsSchema = z.object({
  nowMs: z
    .number()
    .int()
    .meta({ description: 'The segments have every write that was acknowledged before this time.' }),
  segments: z.array(z.object({ name: z.string(), bytes: z.number().int() })),
});

export function addLogRoutes(app: Hono<{ Bindings: HttpBindings }>, log: KeptLog): void {
  const path = '/v1/backups/:id/log';
  const done = (description: string) => ({ 204: { description } });

  const describeBegin = describeBackup('keepLog', 'Keeps the commit log from now on', done('It is kept.'), [
    {
      name: 'beside',
      in: 'query',
      schema: { type: 'string', format: 'uuid' },
      description: 'The backup that this one follows. The log is kept for no other one any longer.',
    },
  ]);
  app.post(path, describeRoute(describeBegin), async (context) => {
    await log.begin(idOf(context.req.param('id')), context.req.query('beside'));
    return context.body(null, 204);
  });

  const describeSegments = describeBackup('listLog', 'Lists the segments of the log', {
    200: { description: 'The oldest first.', content: { 'application/json': { schema: resolver(segmentsSchema) } } },
  });
  app.get(path, describeRoute(describeSegments), async (context) =>
    context.json({ ...(await log.segments(idOf(context.req.param('id')))) }),
  );

  const describeSegment = describeBackup('getLogSegment', 'A segment of the log', fileAnswer, [fileParameter]);
  app.get(`${path}/:file`, describeRoute(describeSegment), async (context) =>
    answerFile(await log.read(idOf(context.req.param('id')), context.req.param('file'))),
  );

  const describeDrop = describeBackup('letLogSegmentGo', 'Removes a segment that was copied', done('It is gone.'), [
    fileParameter,
  ]);
  app.delete(`${path}/:file`, describeRoute(describeDrop), async (context) => {
    await log.drop(idOf(context.req.param('id')), context.req.param('file'));
    return context.body(null, 204);
  });

  const describeEnd = describeBackup('endLog', 'Keeps the log no longer', done('Nothing of it is kept.'));
  app.delete(path, describeRoute(describeEnd), async (context) => {
    await log.end(idOf(context.req.param('id')));
    return context.body(null, 204);
  });
}
