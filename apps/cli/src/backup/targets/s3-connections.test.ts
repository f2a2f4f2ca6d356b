/** A server on loopback plays S3. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { maxRequests } from './in-parallel.ts';
import { S3Target } from './s3-target.ts';

it('the requests for four members do not wait for each other', { tags: 'thorough' }, async () => {
  const count = 4 * maxRequests;
  const waiting: ServerResponse[] = [];
  const server = createServer((_, response) => {
    if (waiting.push(response) === count) for (const each of waiting) each.end('text');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_REGION']) vi.stubEnv(name, 'any');
  vi.stubEnv('AWS_CONFIG_FILE', '/dev/null');
  vi.stubEnv('AWS_ENDPOINT_URL', `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const target = await S3Target.open('s3://backups', { client: { maxAttempts: 1 }, pausesMs: [] });
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await target.close();
    server.close();
  });
  const texts = await Promise.all(Array.from({ length: count }, (_, n) => target.read(`file-${n}`)));
  expect(new Set(texts)).toEqual(new Set(['text']));
});
