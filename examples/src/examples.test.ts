/** The programs as a user runs them, against a cluster of real processes. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { format } from 'node:util';
import { LocalCluster } from '@kv/local-cluster';
import { chromium } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'kv-examples-'));
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await LocalCluster.start({ nodes: 3, port: 'free', data: folder });
  await cluster.waitReady();
  process.env['KV_URL'] = `kv://${cluster.nodes.map(({ address }) => address).join(',')}`;
});
afterAll(async () => {
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
});

async function linesOf(run: () => Promise<unknown>): Promise<string[]> {
  const lines: string[] = [];
  vi.spyOn(console, 'log').mockImplementation((...words: unknown[]) => void lines.push(format(...words)));
  await run();
  return lines;
}

it('quickstart writes, reads, deletes, and says so', async () => {
  expect(await linesOf(() => import('./quickstart.ts'))).toEqual([
    expect.stringMatching(/^applied on [23] servers or more$/),
    expect.stringMatching(/^Ada is 36 at version [0-9a-f]{16}-[0-9a-f]{32}$/),
    'and now undefined',
  ]);
});

it('sessions are kept alive, read together and removed', async () => {
  expect(await linesOf(() => import('./sessions.ts'))).toEqual([
    's1 is used again: true',
    'there is an s3: false',
    "[\n  'ada since 2026-01-01T08:00:00.000Z',\n  'grace since 2026-01-01T08:00:00.000Z',\n  undefined\n]",
    'all calls were counted',
  ]);
});

describe('the shop', () => {
  const chromiumPath = (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((each) => join(each, 'chromium'))
    .find((path) => existsSync(path));

  async function startShop(variables: Record<string, string>) {
    const env = { ...process.env, PORT: '0', SHOP_DATA: join(folder, 'shop'), ...variables };
    const child = spawn(process.execPath, [join(import.meta.dirname, '../dist/shop/main.js')], { env });
    const exited = once(child, 'exit');
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (output += String(part)));
    const printed = (text: string) => expect.poll(() => output).toContain(text);
    onTestFinished(() => void child.kill('SIGKILL'));
    await printed('the shop is open');
    return { url: /http:\S+/.exec(output)![0], printed, stop: () => (child.kill('SIGTERM'), exited) };
  }

  const title = 'takes an order on a folder, and its page follows it';
  it.skipIf(chromiumPath === undefined)(chromiumPath ? title : `${title} (needs chromium on PATH)`, async () => {
    const shop = await startShop({ KV_URL: '' });
    const offline = ['--disable-background-networking', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
    await using browser = await chromium.launch({ executablePath: chromiumPath!, args: [...offline, '--disable-gpu'] });
    const [customer, clerk] = [await browser.newPage(), await browser.newPage()];
    for (const page of [customer, clerk]) page.setDefaultTimeout(60_000);
    await customer.goto(shop.url);
    await customer.getByLabel('Name').fill('<b>Ada</b>');
    await customer.getByLabel('E-mail').fill('ada@example.com');
    await customer.getByRole('button', { name: 'Sign up' }).click();
    await customer.getByText('Hello, <b>Ada</b>').waitFor();
    await customer.getByRole('form', { name: 'tea' }).getByRole('button').click();
    await customer.getByRole('status').getByText('confirmed').waitFor();

    await clerk.goto(`${shop.url}/warehouse`);
    await clerk.getByText('tea, 34 in stock').waitFor();
    await clerk.getByRole('button', { name: 'Ship' }).click();
    await customer.getByRole('status').getByText('shipped').waitFor();
    await shop.printed('mail to ada@example.com: Your tea is on its way.');
    expect(await shop.stop()).toEqual([0, null]);
  });

  it('sells 35 items to 40 buyers on a cluster, although each sends its form twice', { tags: 'thorough' }, async () => {
    const { url, stop } = await startShop({ KV_URL: `${process.env['KV_URL']}?timeout=60s` });
    const post = (path: string, form: Record<string, string>) =>
      fetch(url + path, {
        method: 'POST',
        body: new URLSearchParams(form),
        headers: { origin: url },
        redirect: 'manual',
      });
    const customer = (await post('/customers', { name: 'Ada', email: 'ada@example.com' })).headers.get('location')!;
    expect((await post('/customers', { name: 'Eve', email: 'ADA@example.com' })).status).toBe(409);
    const forms = Array.from({ length: 40 }, () => ({ product: 'tea', quantity: '1', requestId: randomUUID() }));
    const answers = await Promise.all([...forms, ...forms].map((form) => post(`${customer}/orders`, form)));
    expect(new Set(answers.flatMap(({ headers }) => headers.get('location') ?? [])).size).toBe(35);
    expect(answers.filter(({ status }) => status === 409)).toHaveLength(10);
    expect(await (await fetch(url + customer)).text()).toMatch(/<b>tea<\/b>, 0 in stock[^]*Older orders/);
    expect(await stop()).toEqual([0, null]);
  });
});
