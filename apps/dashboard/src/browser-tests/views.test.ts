/** All views against one cluster of real processes. The tests of "Try it" come last, because they change it. */
// @module-tag thorough
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import { pipeline } from 'node:stream';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { History } from '../api/types.ts';
import { findFlaws, lacksChromium, launchBrowser, openPage, titled } from '../testing/browser.ts';
import { mockLargeCluster } from '../testing/large-cluster.ts';
import { type StartedCluster, startCluster } from '../testing/started-cluster.ts';

let browser: Browser;
let cluster: StartedCluster;
let page: Page;
let errors: string[];

const patiently = { timeout: 60_000, interval: 50 };
const pathOf = (keyspace: string, key: string) => `/v1/keyspaces/${keyspace}/keys/${encodeURIComponent(key)}`;
const put = (keyspace: string, key: string, value: string | Uint8Array<ArrayBuffer>, type = 'text/plain') =>
  cluster.ask('PUT', pathOf(keyspace, key), value, type);
const get = (keyspace: string, key: string) => fetch(cluster.origin + pathOf(keyspace, key));
const open = (view: string, query = {}) =>
  page.goto(`${cluster.dashboard}/#/${view}?${new URLSearchParams(query).toString()}`);
const button = (name: string) => page.getByRole('button', { name, exact: true });
const region = (name: string) => page.getByRole('region', { name, exact: true });
const shows = (text: string | RegExp) => page.getByText(text).first().waitFor();
const listed = () => page.getByRole('list', { name: 'Keys' }).locator('.key-name').allTextContents();
const numberIn = async (card: string, label: string) =>
  Number((await region(card).locator(`dt:has-text("${label}") + dd`).innerText()).replaceAll(',', ''));

describe.skipIf(lacksChromium)(titled('the dashboard'), () => {
  beforeAll(async () => {
    [browser, cluster] = await Promise.all([launchBrowser(), startCluster()]);
    ({ page, errors } = await openPage(browser));
    await cluster.ask('PUT', '/v1/keyspaces/bank', '{"mode":"strong"}');
    await cluster.ask('PUT', '/v1/keyspaces/carts', '{"conflict":"siblings"}');
  });
  afterEach(() => expect(errors.splice(0)).toEqual([]));
  afterAll(() => Promise.all([browser.close(), cluster.stop()]));

  describe('Overview', () => {
    it('opens at the printed address, with health, members, charts and the autoscaler', async () => {
      await page.goto(cluster.dashboard);
      await shows('All 3 nodes are up. Every key stays available if one node fails.');
      expect(
        await region('Nodes')
          .getByRole('row', { name: /node-\d.* (Up|Overloaded) / })
          .count(),
      ).toBe(3);
      await expect
        .poll(() => put('default', 'a', 'b').then(() => numberIn('Operations', 'Writes')), patiently)
        .toBeGreaterThan(0);
      expect(await page.locator('canvas').count()).toBe(4);
      await region('Autoscaler')
        .getByText(/3 nodes|No decision yet/)
        .first()
        .waitFor();
      await shows('A majority of them must agree');
      await page.getByText(/^epoch \d+$/).focus();
      await page.getByRole('tooltip', { name: /The epoch is the version/ }).waitFor();
      expect(await findFlaws(page)).toEqual([]);
    });

    it('charts what happened before the page was opened', async () => {
      const writtenAt = Date.now();
      const lastEndMs = async () => {
        const answer = await cluster.ask('GET', '/v1/cluster/history?span=5m');
        return ((await answer.json()) as History).samples.at(-1)?.atMs;
      };
      await expect.poll(lastEndMs, { ...patiently, interval: 1000 }).toBeGreaterThan(writtenAt + 6000);
      await page.reload();
      // The legend shows the time of the sample under the pointer, which here is the oldest.
      const oldest = async () => {
        for (const x of [52, 50])
          await region('Operations')
            .locator('.plot')
            .hover({ position: { x, y: 40 } });
        const [hours = NaN, minutes, seconds] = (await region('Operations').locator('.aside').innerText())
          .split(':')
          .map(Number);
        const ageMs = Date.now() - new Date().setHours(hours, minutes, seconds);
        return Date.now() - ((ageMs + 86_400_000) % 86_400_000);
      };
      await expect.poll(oldest, patiently).toBeLessThan(writtenAt + 6000);
      const asked = page.waitForResponse(/history\?span=1h$/);
      await button('1 hour').click();
      expect((await asked).status()).toBe(200);
      await button('5 minutes').click();
    });

    it('leads to a page for each member, with its own figures', async () => {
      const asked = page.waitForResponse(/history\?span=5m&member=node-1$/);
      await region('Nodes').getByRole('link', { name: 'node-1' }).click();
      await page.getByRole('heading', { name: 'node-1', level: 1 }).waitFor();
      expect((await asked).status()).toBe(200);
      await region('The node').getByText(new URL(cluster.origin).host).waitFor();
      await expect
        .poll(() => put('default', 'a', 'b').then(() => numberIn('Operations', 'Writes')), patiently)
        .toBeGreaterThan(0);
      await region('The node')
        .getByText(/^\d+ % of a core$/)
        .waitFor();
      await region('The node')
        .getByText(/^[\d.]+ MB of [\d.]+ [GT]B$/)
        .waitFor();
      await region('Busiest keyspaces').getByRole('link', { name: 'default' }).waitFor();
      expect(await findFlaws(page)).toEqual([]);
      await open('member', { member: 'node-9' });
      await shows('The cluster has no such node');
    });

    it('creates a keyspace and a key in it, and replaces none that exists', async () => {
      await open('overview');
      await button('New keyspace').click();
      await page.getByRole('textbox', { name: 'Name' }).fill('bank');
      await button('Create').click();
      await page.getByRole('dialog').getByRole('alert').getByText('There is a keyspace bank already.').waitFor();
      expect(await findFlaws(page)).toEqual([]);
      await page.getByRole('textbox', { name: 'Name' }).fill('made');
      await page.getByRole('radio', { name: /^Strong/ }).check();
      await page.getByLabel('Replicas of each key').fill('1');
      await button('Create').click();
      await shows('strong · 1 replica');
      const nameKey = async () => {
        await button('New key').click();
        await page.getByRole('textbox', { name: 'Key', exact: true }).fill('first');
        await page.keyboard.press('Enter');
      };
      await nameKey();
      await page.getByRole('textbox', { name: 'Value' }).fill('hello');
      await button('Save').click();
      await region('Receipt of the write').waitFor();
      expect(await (await get('made', 'first')).text()).toBe('hello');
      await nameKey();
      await shows('This key exists already');
      expect(await button('Save').count()).toBe(0);
      await open('overview');
      await region('Keyspaces')
        .getByRole('row', { name: /^made strong 1 \d+ \d/ })
        .waitFor();
      await cluster.ask('DELETE', '/v1/keyspaces/made?confirm=made');
    });
  });

  describe('Requests', () => {
    it('names a hot key as text, and stands still while the receipt of a slow request is open', async () => {
      const key = `<b>hot</b>${'x'.repeat(200)}`;
      await open('requests');
      const link = region('Hot keys').getByRole('link', { name: key });
      const heat = () => Promise.all(Array.from({ length: 10 }, () => put('default', key, '')));
      await put('default', 'cold', '');
      await expect.poll(() => heat().then(() => link.count()), { ...patiently, interval: 500 }).toBe(1);
      expect(await region('Hot keys').getByRole('link', { name: 'cold' }).count()).toBe(0);
      await region('Slowest requests').getByRole('button', { name: '1 hour' }).click();
      await region('Slowest requests').getByRole('table').getByRole('button').first().click();
      await shows('Wait before the start');
      await region('Receipt of the request')
        .getByText(/needed \d answer/)
        .waitFor();
      await shows('The lists are as they were at');
      expect(await findFlaws(page)).toEqual([]);
      await button('Resume').click();
      await region('Receipt of the request').waitFor({ state: 'detached' });
      for (const each of [key, 'cold']) await cluster.ask('DELETE', pathOf('default', each));
    });
  });

  describe('The ring', () => {
    it('finds the owners that a read of the key asks', async () => {
      await open('ring');
      for (const key of ['user:42', '{größe}:1', 'a']) {
        const receipt = (await put('default', key, '')).headers.get('kv-receipt')!;
        const owners = (JSON.parse(receipt) as { replicas: { name: string }[] }).replicas.map(({ name }) => name);
        await page.getByRole('textbox', { name: 'Key' }).fill(key);
        await expect
          .poll(() => page.getByRole('list', { name: 'Owners' }).locator('.member-name').allTextContents(), patiently)
          .toEqual(owners);
      }
      expect(await findFlaws(page)).toEqual([]);
    });
  });

  describe('Keys', () => {
    it('lists a prefix in order, page by page, and opens a key by keyboard', async () => {
      const keys = Array.from({ length: 120 }, (_, at) => `item:${100 + at}`);
      const operations = keys.map((key) => ({ type: 'put', key, value: { text: `I am ${key}` } }));
      await cluster.ask('POST', '/v1/keyspaces/default/batch', JSON.stringify({ operations }));
      await open('keys');
      await page.getByRole('textbox', { name: 'Prefix or key' }).fill('item:');
      await expect.poll(listed, patiently).toEqual(keys.slice(0, 100));
      await button('Next page').click();
      await expect.poll(listed, patiently).toEqual(keys.slice(100));
      await button('Open').focus();
      for (const key of ['Tab', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
      await shows('I am item:201');
      await page.getByRole('textbox', { name: 'Prefix or key' }).fill('nothing');
      await shows('No key has this prefix');
    });

    it('opens a keyspace that has data, if the first one is empty', async () => {
      const { page: other } = await openPage(browser);
      const status = (await (await fetch(`${cluster.origin}/v1/cluster/status`)).json()) as object;
      const estimatedSizes = [{ keyspace: 'carts', keys: 5, bytes: 500 }];
      await other.route('**/v1/cluster/status*', (route) => route.fulfill({ json: { ...status, estimatedSizes } }));
      await other.goto(`${cluster.dashboard}/#/keys`);
      expect(await other.getByRole('combobox', { name: 'Keyspace' }).inputValue()).toBe('carts');
      await other.close();
    });

    it('shows JSON digit for digit, its time to live, and a receipt for the chosen R', async () => {
      await cluster.ask('PUT', `${pathOf('default', 'order')}?ttl=3h&w=3`, '{"id":9007199254740993}');
      await open('keys', { key: 'order' });
      await shows('"id": 9007199254740993');
      await shows('in 3 h');
      await page.getByRole('combobox', { name: 'R', exact: true }).selectOption('3');
      await shows('needed 3 answers, got 3');
      expect(await region('Receipt of the read').getByText('has a record').count()).toBe(3);
      expect(await findFlaws(page)).toEqual([]);
    });

    it('edits with the chosen W, refuses broken JSON, and keeps the type and the deadline', async () => {
      const before = Date.parse((await get('default', 'order')).headers.get('kv-deadline')!);
      await open('keys', { key: 'order' });
      await page.getByRole('combobox', { name: 'W', exact: true }).selectOption('1');
      await button('Edit').click();
      await page.getByRole('textbox', { name: 'Value' }).fill('{"id":');
      await button('Save').click();
      await shows('This is not valid JSON');
      expect(await findFlaws(page)).toEqual([]);
      await page.getByRole('textbox', { name: 'Value' }).fill('{"id":2}');
      await button('Save').click();
      await region('Receipt of the write').getByText('needed 1 answer').waitFor();
      await expect.poll(async () => (await get('default', 'order')).text(), patiently).toBe('{"id":2}');
      const { headers } = await get('default', 'order');
      expect(headers.get('content-type')).toBe('application/json');
      expect(Math.abs(Date.parse(headers.get('kv-deadline')!) - before)).toBeLessThan(60_000);
    });

    it('keeps the bytes that an edit does not touch, and refuses a time to live without a unit', async () => {
      await put('default', 'mixed', '\uFEFFa\r\nb\nc\rd');
      await open('keys', { key: 'mixed' });
      await button('Edit').click();
      for (const key of ['Control+End', 'ArrowUp', 'End', 'x', 'y']) await page.keyboard.press(key);
      await page.getByLabel('Time to live').fill('3600');
      await button('Save').click();
      await shows('The time to live needs a unit: write 3600s');
      await page.getByLabel('Time to live').fill('3600s');
      await button('Save').click();
      await button('Edit').waitFor();
      expect(Buffer.from(await (await get('default', 'mixed')).arrayBuffer()).toString()).toBe('\uFEFFa\r\nb\ncxy\rd');
    });

    it('asks before it discards an edit', async () => {
      await open('keys', { key: 'draft' });
      await button('Write a value').click();
      const field = page.getByRole('textbox', { name: 'Value' });
      await field.fill('ten minutes of work');
      await page.getByRole('textbox', { name: 'Prefix or key' }).fill('typing here keeps the edit');
      const ring = page.getByRole('link', { name: 'On the ring' });
      for (const leave of [() => button('Cancel').click(), () => page.evaluate('history.back()'), () => ring.click()]) {
        await leave();
        await button('Go back').click();
        expect([await field.inputValue(), page.url()]).toEqual([
          'ten minutes of work',
          expect.stringMatching(/#\/keys.*draft/),
        ]);
      }
      const asked = page.waitForEvent('dialog').then((dialog) => dialog.dismiss().then(() => dialog.type()));
      await page.evaluate('setTimeout(() => location.reload())');
      expect(await asked).toBe('beforeunload');
      await ring.click();
      await button('Discard the edit').click();
      await page.getByRole('list', { name: 'Owners' }).waitFor();
    });

    it('shows images and bytes, also under a key that is not text', async () => {
      const gif = Buffer.from('R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7', 'base64');
      await cluster.ask('PUT', '/v1/keyspaces/default/keys/AP8?encoding=base64url', new Uint8Array(gif), 'image/gif');
      await open('keys');
      await button('List again').click();
      await page.getByRole('link', { name: '\\x00\\xff' }).click();
      await expect
        .poll(
          () => page.getByAltText('The stored value').evaluate((image: HTMLImageElement) => image.naturalWidth),
          patiently,
        )
        .toBe(1);
      await button('Bytes').click();
      await shows('0000 47 49 46 38 39 61');
    });

    it('creates and deletes a strong key, and overwrites no change that the user has not seen', async () => {
      await open('keys', { keyspace: 'bank' });
      await shows('This keyspace is empty');
      await page.getByRole('textbox', { name: 'Prefix or key' }).fill('..');
      await page.keyboard.press('Enter');
      await button('Write a value').click();
      await page.getByRole('textbox', { name: 'Value' }).fill('first');
      await button('Save').click();
      await button('Edit').click();
      const path = '/v1/keyspaces/bank/keys/Li4?encoding=base64url';
      await cluster.ask('PUT', path, 'theirs', 'text/plain');
      await page.getByRole('textbox', { name: 'Value' }).fill('mine');
      await button('Save').click();
      await shows('Another client has changed the key');
      expect(await (await cluster.ask('GET', path)).text()).toBe('theirs');
      await region('Stored values').getByText('theirs').waitFor();
      expect(await region('Receipt of the write').innerText()).toMatch(/^(?![^]*stored)[^]*refused/i);
      expect(await findFlaws(page)).toEqual([]);
      await button('Let my edit replace it').click();
      await button('Save').click();
      await button('Edit').waitFor();
      expect(await (await cluster.ask('GET', path)).text()).toBe('mine');
      await button('Delete').click();
      await button('Delete the key').click();
      await shows('This key has no value');
      expect((await fetch(cluster.origin + path)).status).toBe(404);
    });

    it('follows the changes of other clients, in the open key and in the list', async () => {
      await cluster.ask('PATCH', '/v1/keyspaces/bank', '{"changesKeptMs":3600000}');
      await open('keys', { keyspace: 'bank', key: 'rate' });
      for (const card of ['The key', 'List of keys']) await region(card).getByText('Live').waitFor();
      await put('bank', 'rate', 'four per cent');
      await shows('four per cent');
      await expect.poll(listed, patiently).toEqual(['rate']);
    });

    it('shows where long keys differ, and the value of the longest key without scrolling', async () => {
      const tenant = `tenant:${'550e8400-e29b-41d4-a716-446655440000'.repeat(2)}`;
      for (const user of [1, 2]) await put('default', `${tenant}:user:${user}`, '');
      const longest = 'z'.repeat(4096);
      await put('default', longest, 'in sight');
      await open('keys', { prefix: 'tenant:', key: longest });
      const end = page.getByRole('link', { name: `${tenant}:user:2` }).getByText('user:2', { exact: true });
      expect(await end.evaluate((part) => part.scrollWidth - part.clientWidth)).toBe(0);
      expect(
        await page.locator('.key-name').evaluateAll((all) => all.map((row) => row.scrollWidth - row.clientWidth)),
      ).toEqual([0, 0]);
      expect((await page.getByText('in sight').boundingBox())!.y).toBeLessThan(400);
      expect(await findFlaws(page)).toEqual([]);
    });

    it('warns before it edits or deletes a key of a database of collections', async () => {
      const warning = page.getByText('This keyspace is a database of collections');
      await put('bank', 'users/1', '{}');
      await open('keys', { keyspace: 'bank', key: 'users/1' });
      await button('Edit').click();
      await button('Save').waitFor();
      expect(await warning.count()).toBe(0);
      await put('bank', '~catalog', '{}');
      await page.reload();
      await button('Edit').click();
      await warning.waitFor();
      await button('Cancel').click();
      await button('Delete').click();
      await page.getByRole('dialog').locator(warning).waitFor();
      await button('Go back').click();
    });

    it('shows siblings, and merges them', async () => {
      for (const item of ['milk', 'eggs']) await put('carts', 'cart', item);
      await open('keys', { keyspace: 'carts', key: 'cart' });
      await shows('This key has 2 siblings');
      await button('Merge from this one').first().click();
      await page.getByRole('textbox', { name: 'Value' }).fill('milk, eggs');
      expect((await region('Stored values').locator('pre').allInnerTexts()).sort()).toEqual(['eggs', 'milk']);
      await button('Save').click();
      await region('Receipt of the write').waitFor();
      expect(await (await get('carts', 'cart')).text()).toBe('milk, eggs');
    });
  });

  describe('stored markup', () => {
    const script = `<script>fetch('${pathOf('default', 'ran')}', { method: 'PUT' }); document.documentElement.id = 'ran'</script>`;
    const key = '<img src=x id=ran>';

    it.each([
      ['text/html', `<p>hello</p>${script}`],
      ['image/svg+xml', `<svg xmlns="http://www.w3.org/2000/svg">${script}</svg>`],
    ])('of type %s runs neither in the page nor at its own URL', async (type, markup) => {
      await put('default', key + type, markup, type);
      await open('keys', { prefix: '<', key: key + type });
      await shows(markup);
      expect(await page.locator('#ran, #app script').count()).toBe(0);
      await page.goto(cluster.origin + pathOf('default', key + type));
      expect(await page.evaluate(() => [document.documentElement.id, origin])).toEqual(['', 'null']);
      expect((await get('default', 'ran')).status).toBe(404);
    });
  });

  describe('another web page', () => {
    const starterOf = async () =>
      /name="kv-starter" content="(.+?)"/.exec(await (await fetch(cluster.dashboard)).text())![1]!;
    const stateOf = async (starter: string) =>
      (await fetch(`${starter}/state`, { headers: { origin: cluster.origin } })).json() as Promise<{
        nodes: { state: string }[];
      }>;

    it('cannot write, press a button or frame the dashboard', async () => {
      const server = createServer((_, answer) =>
        answer.setHeader('content-type', 'text/html').end(`<iframe src="${cluster.dashboard}/"></iframe>`),
      );
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const starter = await starterOf();
      const other = await browser.newPage();
      await other.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
      expect(await other.frames()[1]!.locator('#app').count()).toBe(0);
      const batch = JSON.stringify({ operations: [{ type: 'put', key: 'foreign', value: { text: '' } }] });
      const posts = [
        `${starter}/nodes/2/kill`,
        `${cluster.dashboard}/try-it/nodes/2/kill`,
        ...[starter, cluster.origin].map((origin) => `${origin}/v1/keyspaces/default/batch`),
      ];
      await other.evaluate(
        ({ posts, batch, url }) =>
          Promise.allSettled([
            fetch(url, { method: 'PUT' }),
            ...posts.map((each) => fetch(each, { method: 'POST', mode: 'no-cors', body: batch })),
          ]),
        { posts, batch, url: cluster.origin + pathOf('default', 'foreign') },
      );
      await other.close();
      server.close();
      expect((await get('default', 'foreign')).status).toBe(404);
      expect((await stateOf(starter)).nodes.map(({ state }) => state)).toEqual(['running', 'running', 'running']);
    });

    it('gains nothing when its name leads to the node or to the starter', async () => {
      const starter = await starterOf();
      const rebound = (origin: string) => origin.replace('127.0.0.1', 'page.test');
      const statusAt = async (origin: string, method: string, path: string) => {
        await page.goto(`${rebound(origin)}/livez`);
        return page.evaluate(async (asked) => (await fetch(asked.path, asked)).status, { method, path });
      };
      expect(await statusAt(cluster.origin, 'PUT', pathOf('default', 'foreign'))).toBe(403);
      expect(await statusAt(cluster.origin, 'POST', '/ui/try-it/nodes/2/kill')).toBe(403);
      expect(await statusAt(starter, 'POST', '/nodes/2/kill')).toBe(403);
      for (const headers of [{}, { origin: 'null' }, { origin: cluster.origin, host: 'page.test' }]) {
        const [answer] = (await once(
          request(`${starter}/nodes/2/kill`, { method: 'POST', headers }).end(),
          'response',
        )) as [{ statusCode: number }];
        expect(answer.statusCode).toBe(403);
      }
    });
  });

  describe('50 members, 200 keyspaces and a million keys', () => {
    it('need few elements and few requests', async () => {
      const { page: large } = await openPage(browser);
      const asked = await mockLargeCluster(large);
      await large.goto(cluster.dashboard);
      await large.getByText('49 of 50 up').waitFor();
      await large.getByText('Earlier figures of node-7 are missing.').waitFor();
      expect(await large.getByRole('rowheader', { name: /^(berlin|paris) · rack r\d/ }).count()).toBe(6);
      const keyspaces = large.getByRole('region', { name: 'Keyspaces' }).getByRole('link');
      expect(await keyspaces.count()).toBe(12);
      await large.getByRole('button', { name: 'Show all 200' }).click();
      await keyspaces.nth(199).waitFor();
      await large.getByRole('searchbox', { name: 'Filter the keyspaces' }).fill('T-199');
      await expect.poll(() => keyspaces.allTextContents(), patiently).toEqual(['tenant-199']);
      await large.getByRole('link', { name: 'node-7', exact: true }).click();
      await large.getByText('The node has not reported its activity.').waitFor();
      await large.getByRole('region', { name: 'Health' }).getByText('node-7 is down.').waitFor();
      await large.getByRole('link', { name: 'The ring' }).click();
      await large.getByText('8,192', { exact: true }).waitFor();
      expect(await large.locator('.ring path').count()).toBeLessThan(60);
      await large.getByRole('link', { name: 'Keys' }).click();
      await large.getByText('order:0000099').waitFor();
      await large.getByRole('button', { name: 'Next page' }).click();
      await large.getByText('order:0000199').waitFor();
      expect(await large.locator('*').count()).toBeLessThan(700 + 199);
      expect(asked.filter((path) => /ring|plan|keys$/.test(path))).toHaveLength(4);
      await large.close();
    });
  });

  describe('Try it', () => {
    it('works through a forwarded port, and does not offer to kill the node behind it', async () => {
      const tunnel = createTcpServer((socket) => {
        pipeline(socket, connect(Number(new URL(cluster.origin).port), '127.0.0.1'), socket, () => undefined);
      });
      await once(tunnel.listen(0, '127.0.0.1'), 'listening');
      await page.goto(`http://localhost:${(tunnel.address() as AddressInfo).port}/ui/#/try-it`);
      await button('Start the load').click();
      await button('Stop the load').click();
      await button('Start the load').waitFor();
      await shows('This node must keep running: the page reaches no other node');
      expect([await button('Kill node-1').count(), await button('Kill node-2').count()]).toEqual([0, 1]);
      await page.goto('about:blank');
      tunnel.close();
    });

    it('keeps requests and the page going when the node that served it is killed', async () => {
      // Fewer keyspaces have fewer copies to move.
      for (const name of ['bank', 'carts']) await cluster.ask('DELETE', `/v1/keyspaces/${name}?confirm=${name}`);
      await open('try-it');
      await button('Start the load').click();
      await expect.poll(() => numberIn('Demo load', 'Succeeded'), patiently).toBeGreaterThan(0);
      await button('Kill node-1').click();
      await shows('node-1 served this page and is gone, so node-2 answers now');
      const succeeded = await numberIn('Demo load', 'Succeeded');
      await expect.poll(() => numberIn('Hints', 'Kept'), patiently).toBeGreaterThan(0);
      await expect.poll(() => numberIn('Demo load', 'Succeeded'), patiently).toBeGreaterThan(succeeded);
      await button('Stop the load').click();
      expect(await findFlaws(page)).toEqual([]);
    });

    it('writes a key through another node meanwhile', async () => {
      await open('keys', { keyspace: 'default', key: 'a' });
      await button('Edit').click();
      await button('Save').click();
      await region('Receipt of the write').getByText('got 2').waitFor();
    });

    it('starts the node again, and shows the hints drain', async () => {
      await open('try-it');
      await button('Start node-1').click();
      await shows('Live from node-1');
      await shows('All 3 nodes are up');
      await shows('All hints are handed over');
    });

    it('hangs a disk, and shows its node step back and return', async () => {
      await button('Hang disk node-3').click();
      await shows('node-3: its disk does not answer a sync');
      await shows('node-3 has stepped back.');
      expect(await findFlaws(page)).toEqual([]);
      await button('Resume disk node-3').click();
      await shows('node-3 has returned by itself');
      await shows('All 3 nodes are up');
    });

    /** The test pauses the move itself, because it could end before a slow browser has shown it. */
    async function addNode() {
      await button('Add a node').click();
      const pause = () => fetch(`${cluster.origin}/v1/cluster/plan/pause`, { method: 'POST' });
      await expect.poll(async () => (await pause()).status, patiently).toBe(200);
      await region('Rebalance').getByText('Paused').waitFor();
      await button('Kill node-4').waitFor();
    }

    it('adds a node, shows its move on the ring, and cancels the move', async () => {
      await addNode();
      await open('ring');
      await region('Replicas')
        .getByRole('row', { name: /node-4 .* → 19\d/ })
        .waitFor();
      expect(await page.locator('.ring .move').count()).toBeGreaterThan(0);
      await button('Cancel').click();
      await button('Cancel the rebalance').click();
      await region('Replicas').getByText('node-4').waitFor({ state: 'detached' });
    });

    it('resumes and pauses a move, and removes the node', async () => {
      await open('try-it');
      await button('Kill node-3').waitFor();
      await page.getByRole('listitem', { name: 'node-4' }).waitFor({ state: 'detached' });
      await addNode();
      // Without its receiver the move cannot end.
      await button('Kill node-4').click();
      await button('Resume').click();
      await button('Pause').click();
      await button('Resume').click();
      await button('Start node-4').click();
      await shows('All 4 nodes are up');
      await button('Remove node-4').click();
      await page.getByRole('listitem', { name: 'node-4' }).waitFor({ state: 'detached' });
      await shows('All 3 nodes are up');
    });

    it('says so when the whole cluster is gone', async () => {
      await open('overview');
      await cluster.stop();
      await shows(/node-1 does not answer. You see the cluster as it was at/);
      expect(await region('Health').count()).toBe(0);
    });
  });
});
