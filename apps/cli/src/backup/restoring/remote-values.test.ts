/** Restores from a local server that serves a directory of backups as a bucket. */
// @module-tag thorough
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { memberId } from '@kv/node/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { useFolder, useSource } from '../../testing/backup-setup.ts';
import { backup, restore } from '../../testing/commands.ts';

const source = useSource({ nodes: 3 });
const folder = useFolder();

async function serveBucket(): Promise<{ valueBytes: number }> {
  const sent = { valueBytes: 0 };
  const server = createServer(({ url = '', headers }, response) => {
    const name = new URL(url, 'http://bucket').pathname.slice('/backups/'.length);
    if (name === '') return void response.end('<Result><Contents><Key>one.json</Key></Contents></Result>');
    const file = readFileSync(join(folder, name));
    const [first = 0, last = Infinity] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    const part = file.subarray(first, last + 1);
    if (name.includes('.values-')) sent.valueBytes += part.length;
    const range = `bytes ${first}-${first + part.length - 1}/${file.length}`;
    if (headers.range !== undefined) response.writeHead(206, { 'content-range': range });
    response.end(part);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  vi.stubEnv('AWS_ENDPOINT_URL_S3', `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  for (const name of ['AWS_REGION', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']) vi.stubEnv(name, 'any');
  return sent;
}

it('a restore from S3 downloads the values of one replica, and of another one where that is corrupt', async () => {
  const valueBytes = 400_000;
  const entries = Array.from({ length: 40 }, (_, index) => [`${index}`, randomBytes(valueBytes)] as const);
  const values = source.kv.keyspace<Uint8Array>('default');
  await values.setMany(entries, { level: 'all', timeoutMs: 60_000 });
  await backup(['--to', folder, '--name', 'one']);
  const directory = join(folder, 'files', memberId(0));
  const path = join(directory, readdirSync(directory).find((name) => name.includes('.values-')) ?? '');
  writeFileSync(path, readFileSync(path).fill(1, 100_000, 100_020));
  const sent = await serveBucket();
  expect(await restore(['--from', 's3://backups', '-k', 'default'])).toMatch(/node-1 is corrupted.*\n.*: 40 values$/);
  expect(sent.valueBytes).toBeLessThan(1.5 * entries.length * valueBytes);
  for (const [key, value] of entries) expect(value.equals((await values.get(key)) as Uint8Array)).toBe(true);
});
