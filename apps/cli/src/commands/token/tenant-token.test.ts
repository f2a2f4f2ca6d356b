/** The token of the guide on tenants, against a node that speaks TLS. */
// @module-tag thorough
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCertificates } from '@kv/node/testing';
import { expect, it, vi } from 'vitest';
import { shell, useCluster } from '../../testing/shell.ts';

const certificates = await TestCertificates.create();
const cluster = useCluster({ nodes: 1, certificates });

it('the token of docs/guides/tenants.md writes, counts and deletes the keys of only one tenant', async () => {
  const { ca, cert = '', key = '' } = await certificates.client();
  for (const [name, pem] of Object.entries({ KV_CA: ca, KV_CLIENT_CERTIFICATE: cert, KV_CLIENT_KEY: key })) {
    writeFileSync(join(cluster().folder, name), pem);
    vi.stubEnv(name, join(cluster().folder, name));
  }
  const guide = readFileSync(new URL('../../../../../docs/guides/tenants.md', import.meta.url), 'utf8');
  const [, words = '', grant = ''] = /^kv (token create .*) '(.*)'$/m.exec(guide) ?? [];
  const { out } = await shell([...words.split(' '), grant]);
  vi.stubEnv('KV_TOKEN', /kv_[\w-]+/.exec(out)?.[0] ?? '');
  vi.stubEnv('KV_CLIENT_CERTIFICATE', '');
  vi.stubEnv('KV_CLIENT_KEY', '');
  const linesFor = (prefix: string) => [
    `put ${prefix}1 x`,
    `usage --prefix ${prefix}`,
    `delete --prefix ${prefix} --yes`,
  ];
  for (const line of linesFor('tenant/acme/')) expect(await shell(line), line).toMatchObject({ code: 0 });
  for (const line of linesFor('tenant/acme2/'))
    expect(JSON.parse((await shell(`${line} --json`)).err), line).toMatchObject({ error: { code: 'FORBIDDEN' } });
});
