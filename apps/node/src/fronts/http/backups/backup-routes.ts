/** The routes that `kv backup` calls on the nodes, in the order of the calls. */
import { Readable } from 'node:stream';
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode } from '@kv/cluster-node';
import { countBuckets, uncoveredKeyspaces, viewKeyspace } from '@kv/cluster-node/internal';
import type { Hono } from 'hono';
import { describeRoute, type DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import type { LastBackup } from '../../../backups/last-backup.ts';
import { type FileRead, isBackupId, type StorageCopy } from '../../../backups/storage-copy.ts';
import { Problem } from '../../../base/problem-details.ts';
import { keyspaceSchema } from '../cluster/status-schema.ts';
import { bodyOf, jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { readJsonAs } from '../request/body.ts';
import { readParameters } from '../request/parameters.ts';

export interface BackupRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'topology'>;
  readonly copy: StorageCopy;
  readonly lastBackup: LastBackup;
}

const momentSchema = z.object({
  epoch: z
    .number()
    .int()
    .meta({ description: 'The topology epoch. If all nodes report the same epoch, no replicas have moved meanwhile.' }),
  partitions: z.number().int().meta({
    description: 'The number of partitions at the bootstrap. Storage keys still use this number after a split.',
  }),
  keyspaces: z.array(keyspaceSchema),
  nowMs: z.number().int().meta({ description: 'Nothing in the copy has a later timestamp.' }),
});

const copySchema = z.object({
  sequence: z.number().int().meta({ description: 'Number of the last write in the copy.' }),
  files: z.array(
    z.object({
      name: z.string(),
      bytes: z.number().int(),
      modifiedMs: z
        .number()
        .int()
        .meta({ description: 'Files with the same name and time are the same file in every copy.' }),
    }),
  ),
});

const verifyRequestSchema = z.strictObject({
  skip: z
    .array(z.string())
    .optional()
    .meta({ description: 'Files to skip in the verification. Only the list in the first request is used.' }),
  bytesPerSecond: z
    .number()
    .int()
    .min(65_536)
    .optional()
    .meta({ description: 'Lowers the read rate, which is 256 MiB per second by default.' }),
});
/** The size limit of a verify request, which is enough for the names of 400,000 files. */
const maxVerifyRequestBytes = 8 * 1024 * 1024;

const verificationSchema = z.object({
  done: z.boolean().meta({ description: 'False while the verification runs: repeat the request.' }),
  damage: z.array(z.string()).meta({ description: 'A sentence for each corrupted file.' }),
});

const momentParameter = {
  name: 'momentMs',
  in: 'query',
  required: true,
  schema: { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER },
  description: 'The latest moment that the backup can restore, in milliseconds since 1970.',
} as const;

const describeCoverage: DescribeRouteOptions = {
  summary: 'The keyspaces that a backup of this data centre cannot cover',
  operationId: 'getCoverage',
  tags: ['backups'],
  parameters: [
    {
      name: 'name',
      in: 'path',
      required: true,
      schema: { type: 'string' },
      description: 'The name of the data centre.',
    },
    {
      name: 'absent',
      in: 'query',
      schema: { type: 'string' },
      description: 'Names of the nodes that are not copied, with commas between them.',
    },
    {
      name: 'also',
      in: 'query',
      schema: { type: 'string' },
      description: 'Other data centres whose nodes are copied too, with commas between them.',
    },
  ],
  responses: {
    200: jsonAnswer(
      'The nodes of the data centre may lack acknowledged writes of these keyspaces.',
      z.object({ epoch: z.number().int(), uncovered: z.array(z.string()) }),
    ),
    ...problemResponses([400, 503]),
  },
};

type Answer = NonNullable<DescribeRouteOptions['responses']>[string];

export function describeBackup(
  operationId: string,
  summary: string,
  answers: Record<number, Answer>,
  more: NonNullable<DescribeRouteOptions['parameters']> = [],
): DescribeRouteOptions {
  const id = { name: 'id', in: 'path', required: true, schema: { type: 'string', format: 'uuid' } } as const;
  return {
    summary,
    operationId,
    tags: ['backups'],
    parameters: [id, ...more],
    responses: { ...answers, ...problemResponses([400, 404, 409, 503, 507]) },
  };
}

export const fileParameter = { name: 'file', in: 'path', required: true, schema: { type: 'string' } } as const;

export const fileAnswer: Record<number, Answer> = {
  200: {
    description: 'The file, followed by the 32 bytes of its SHA-256.',
    content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
  },
};

export function answerFile({ bytes, pieces }: FileRead): Response {
  const headers = { 'content-type': 'application/octet-stream', 'content-length': String(bytes) };
  // The stream must not read ahead: the body of an answer to HEAD is never read, and its file would stay open.
  const strategy = { highWaterMark: 0 };
  const body = Readable.toWeb(Readable.from(pieces, { objectMode: false }), { strategy }) as ReadableStream;
  return new Response(body, { headers });
}

export function addBackupRoutes(
  app: Hono<{ Bindings: HttpBindings }>,
  { member, copy, lastBackup }: BackupRoutesDependencies,
): void {
  app.get('/v1/cluster/data-centres/:name/coverage', describeRoute(describeCoverage), (context) => {
    const { parameters } = readParameters(context.env.incoming, ['absent', 'also']);
    const [absent = [], also] = ['absent', 'also'].map((name) => parameters.get(name)?.split(','));
    const { topology } = member();
    const uncovered = uncoveredKeyspaces(topology, context.req.param('name'), absent, also).map(({ name }) => name);
    return context.json({ epoch: topology.epoch, uncovered });
  });

  const path = '/v1/backups/:id';
  const describePrepare = describeBackup('prepareCopy', 'Reserves this node for a backup, before writes are paused', {
    204: { description: 'The node is ready to take its snapshot at once.' },
  });
  app.post(`${path}/prepare`, describeRoute(describePrepare), async (context) => {
    await copy.prepare(idOf(context.req.param('id')));
    return context.body(null, 204);
  });

  const describeHold = describeBackup('holdWrites', 'Pauses writes for up to two seconds', {
    204: { description: 'Writes wait.' },
  });
  app.put(path, describeRoute(describeHold), async (context) => {
    await copy.hold(idOf(context.req.param('id')));
    return context.body(null, 204);
  });

  const describeMake = describeBackup('copyStorage', 'Begins to copy the storage of this node', {
    200: jsonAnswer('Later writes are not in the copy.', momentSchema),
  });
  app.post(`${path}/files`, describeRoute(describeMake), async (context) => {
    const nowMs = await copy.make(idOf(context.req.param('id')));
    const { state } = member().topology;
    const keyspaces = state.keyspaces.map((keyspace) => viewKeyspace(state, keyspace));
    return context.json({ epoch: state.epoch, partitions: countBuckets(state), keyspaces, nowMs });
  });

  const describeRelease = describeBackup('releaseWrites', 'Lets writes continue', {
    200: jsonAnswer(
      '`held` is true if writes waited until now. Only then are the copies of all nodes from one moment.',
      z.object({ held: z.boolean() }),
    ),
  });
  app.post(`${path}/release`, describeRoute(describeRelease), (context) =>
    context.json({ held: copy.release(idOf(context.req.param('id'))) }),
  );

  const describeList = describeBackup('listCopiedFiles', 'Lists the files of the copy, once it is complete', {
    200: jsonAnswer('The node removes the copy if nobody asks for it for three minutes.', copySchema),
  });
  app.get(`${path}/files`, describeRoute(describeList), async (context) =>
    context.json({ ...(await copy.list(idOf(context.req.param('id')))) }),
  );

  const describeFile = describeBackup('getCopiedFile', 'A file of the copy', fileAnswer, [fileParameter]);
  app.get(`${path}/files/:file`, describeRoute(describeFile), (context) =>
    answerFile(copy.read(idOf(context.req.param('id')), context.req.param('file'))),
  );

  const describeVerify = describeBackup('verifyCopy', 'Checks every block of the copy against its checksum', {
    200: jsonAnswer('The node answers after five seconds at the latest.', verificationSchema),
    ...problemResponses([413]),
  });
  const requestBody = { ...bodyOf(verifyRequestSchema), required: false };
  app.post(`${path}/verify`, describeRoute({ ...describeVerify, requestBody }), async (context) => {
    const id = idOf(context.req.param('id'));
    const { skip, bytesPerSecond } = await readJsonAs(context.env.incoming, verifyRequestSchema, maxVerifyRequestBytes);
    const damage = await copy.verify(id, skip, bytesPerSecond);
    return context.json({ done: damage !== undefined, damage: damage ?? [] });
  });

  const describeStored = describeBackup(
    'reportBackup',
    'Reports that the backup is stored and verified',
    { 204: { description: 'The metric kv_backup_age_seconds measures the time since this moment.' } },
    [momentParameter],
  );
  app.post(`${path}/stored`, describeRoute(describeStored), async (context) => {
    idOf(context.req.param('id'));
    const { parameters } = readParameters(context.env.incoming, ['momentMs']);
    await lastBackup.record(
      wholeNumberOf(parameters.get('momentMs') ?? '', 'momentMs must be a whole number of milliseconds since 1970'),
    );
    return context.body(null, 204);
  });

  const describeRemove = describeBackup('removeCopy', 'Removes the copy from this node', {
    204: { description: 'The copy is removed.' },
  });
  app.delete(path, describeRoute(describeRemove), async (context) => {
    copy.release(idOf(context.req.param('id')));
    await copy.remove();
    return context.body(null, 204);
  });
}

/**
 * @param meaning the first words of the error message
 * @throws Problem INVALID_PARAMETER
 */
export function wholeNumberOf(text: string, meaning: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw new Problem('INVALID_PARAMETER', `${meaning}, got ${JSON.stringify(text)}`);
}

/** @throws Problem INVALID_PARAMETER */
export function idOf(id: string): string {
  if (isBackupId(id)) return id;
  throw new Problem('INVALID_PARAMETER', `the id of a backup must be a UUID in lowercase, got ${JSON.stringify(id)}`);
}
