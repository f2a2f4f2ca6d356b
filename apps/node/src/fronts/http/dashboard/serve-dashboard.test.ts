import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { Hono } from 'hono';
import { afterAll, describe, expect, it } from 'vitest';
import type { Problem } from '../../../base/problem-details.ts';
import { serveDashboard } from './serve-dashboard.ts';

const parent = mkdtempSync(join(tmpdir(), 'kv-ui-'));
const folder = join(parent, 'ui');
const script = 'let a = 1;\n'.repeat(100);
mkdirSync(folder);
writeFileSync(join(folder, 'index.html'), '<meta content="{starter}"><script nonce="{nonce}"></script>');
writeFileSync(join(folder, 'index-Ab3_x-9Z.js'), script);
writeFileSync(join(parent, 'outside.txt'), 'outside');
afterAll(() => rmSync(parent, { recursive: true }));

const appWith = (options = {}) =>
  new Hono()
    .use(serveDashboard({ findFolder: () => folder, ...options }))
    .onError((error) => (error as Problem).toResponse());

describe('/ui', () => {
  it('redirects to ui/', async () => {
    const { status, headers } = await appWith().request('/ui');
    expect([status, headers.get('location')]).toEqual([308, 'ui/']);
  });

  it('allows only scripts with the nonce of this answer, and no framing', async () => {
    const app = appWith();
    const nonces = new Set();
    for (const path of ['/ui/', '/ui/index.html']) {
      const answer = await app.request(path);
      const [, nonce] = /nonce="(.+?)"/.exec(await answer.text())!;
      expect(answer.headers.get('content-security-policy')!.split('; ')).toEqual(
        expect.arrayContaining([`script-src 'nonce-${nonce}'`, "connect-src 'self'", "frame-ancestors 'none'"]),
      );
      nonces.add(nonce);
    }
    expect(nonces.size).toBe(2);
  });

  it('puts the origin of the "Try it" starter into the page and into connect-src', async () => {
    const answer = await appWith({ starter: 'http://127.0.0.1:4000' }).request('/ui/');
    expect(await answer.text()).toContain('content="http://127.0.0.1:4000"');
    expect(answer.headers.get('content-security-policy')).toContain("connect-src 'self' http://127.0.0.1:4000;");
  });

  it('compresses a file for clients that accept it', async () => {
    const path = '/ui/index-Ab3_x-9Z.js';
    const packed = await appWith().request(path, { headers: { 'accept-encoding': 'gzip, br' } });
    expect(gunzipSync(await packed.arrayBuffer()).toString()).toBe(script);
    expect(packed.headers.get('cache-control')).toContain('immutable');
    expect(await (await appWith().request(path)).text()).toBe(script);
  });

  it.each(['/ui/..%2Foutside.txt', '/ui/missing.js', '/ui/constructor'])('answers 404 for %s', async (path) => {
    expect((await appWith().request(path)).status).toBe(404);
  });

  it('reports that the dashboard is not built, and serves it once it is built', async () => {
    let found: string | undefined = undefined;
    const app = appWith({ findFolder: () => found });
    expect(await (await app.request('/ui/')).text()).toContain('the dashboard is not built');
    found = folder;
    expect((await app.request('/ui/')).status).toBe(200);
  });
});
