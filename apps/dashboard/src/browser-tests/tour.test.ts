/** Does in "Try it" what the README and the manual tell a new user to do. It reads the steps from these pages. */
// @module-tag thorough
import { readFileSync } from 'node:fs';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacksChromium, launchBrowser, openPage, titled } from '../testing/browser.ts';
import { type StartedCluster, startCluster } from '../testing/started-cluster.ts';

const read = (path: string) => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8');

let browser: Browser;
let page: Page;

const button = (name: string) => page.getByRole('button', { name, exact: true });
const nodes = () => page.getByRole('region', { name: 'Nodes', exact: true });
const countOf = async (label: string) =>
  Number((await page.locator(`dt:has-text("${label}") + dd`).first().innerText()).replaceAll(',', ''));

async function openTryIt(cluster: StartedCluster): Promise<void> {
  onTestFinished(() => cluster.stop());
  const opened = await openPage(browser);
  page = opened.page;
  onTestFinished(async () => {
    await page.close();
    expect(opened.errors).toEqual([]);
  });
  await page.goto(cluster.dashboard);
  await page.getByRole('link', { name: 'Try it' }).click();
}

describe.skipIf(lacksChromium)(titled('a new user'), () => {
  beforeAll(async () => void (browser = await launchBrowser()));
  afterAll(() => browser.close());

  it("follows the README's tour, and reads and writes continue after each step", async () => {
    const [, tour = ''] = /Under "Try it",(.*?)\n\n/s.exec(read('README.md')) ?? [];
    const steps = [...tour.replaceAll('\n', ' ').matchAll(/\*\*(.+?)\*\*/g)].map(([, label = '']) => label);
    expect(steps).toEqual(expect.arrayContaining(['Start the load', 'Kill', 'Hang disk', 'Add a node']));
    const cluster = await startCluster();
    await openTryIt(cluster);

    // The faults hit different nodes, as in the worst reading of the README.
    const tourSteps: Record<string, { readonly node?: string; readonly next: string; readonly remedy?: string }> = {
      'Start the load': { next: 'Stop the load' },
      Kill: { node: 'node-2', next: 'Start node-2', remedy: 'start node-2' },
      Start: { node: 'node-2', next: 'Kill node-2' },
      'Hang disk': { node: 'node-3', next: 'Resume disk node-3', remedy: 'resume the disk of node-3' },
      'Resume disk': { node: 'node-3', next: 'Hang disk node-3' },
      'Add a node': { next: 'Kill node-4' },
    };
    for (const label of steps) {
      const { node, next, remedy } = tourSteps[label]!;
      await button(node === undefined ? label : `${label} ${node}`).click();
      await button(next).waitFor();
      const warning = nodes().locator('.notice');
      await warning.waitFor({ state: remedy === undefined ? 'detached' : 'visible' });
      if (remedy !== undefined) {
        expect(await warning.innerText()).toMatch(
          new RegExp(`^One more fault will break the quorum.* First ${remedy}`),
        );
      }
      const banner = await page.getByRole('region', { name: 'Health' }).innerText();
      if (node !== undefined) expect(banner.startsWith('All 3 nodes are up')).toBe(remedy === undefined);
      const succeeded = await countOf('Succeeded');
      await expect.poll(() => countOf('Succeeded')).toBeGreaterThan(succeeded + 100);
      const path = '/v1/keyspaces/default/keys/greeting';
      await cluster.ask('PUT', path, label, 'text/plain');
      expect(await (await cluster.ask('GET', path)).text()).toBe(label);
    }
    await page.getByText('All 4 nodes are up').waitFor();
  });

  it("kills one of the README's two data centres: the load goes on, and its writes arrive after the start", async () => {
    const [, dataCentres = ''] = /npm start -- --data-centres ([\w=,]+)/.exec(read('README.md')) ?? [];
    await openTryIt(await startCluster(dataCentres));
    const paris = page.getByRole('region', { name: 'Data centres' }).getByRole('row', { name: /^paris/ });
    const waiting = async () => Number((await paris.getByRole('cell').nth(1).innerText()).replaceAll(',', ''));

    await button('Start the load').click();
    await expect.poll(() => countOf('Succeeded')).toBeGreaterThan(100);
    await button('Kill paris').click();
    await page.getByText('Data centre paris is unreachable.').waitFor();
    const [succeeded, waited] = [await countOf('Succeeded'), await waiting()];
    await expect.poll(() => countOf('Succeeded')).toBeGreaterThan(succeeded + 100);
    await expect.poll(waiting).toBeGreaterThan(waited + 20);

    await button('Start paris').click();
    await paris.getByText('Up to date').waitFor();
    await expect.poll(waiting).toBe(0);
  });

  // The load must keep its rate, which needs an idle machine. The tests of the autoscaler cover its rules.
  it('runs the command for autoscaling, and the cluster grows with the demo load and shrinks after it', {
    tags: 'soak',
    timeout: 600_000,
  }, async () => {
    const [, variables = '', from, to] =
      /^((?:KV_\w+=\w+ )+)npm start -- --autoscale (\d+)\.\.(\d+)$/m.exec(read('docs/guides/local-cluster.md')) ?? [];
    for (const [, name = '', value] of variables.matchAll(/(\w+)=(\w+)/g)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    await openTryIt(await startCluster(Number(from), { autoscale: { from: Number(from), to: Number(to) } }));
    const size = () => nodes().getByRole('listitem').count();

    await button('Start the load').click();
    await expect.poll(size).toBeGreaterThan(Number(from));
    await page.getByText(/All [4-9] nodes are up/).waitFor();
    await button('Stop the load').click();
    await expect.poll(size).toBe(Number(from));
    expect(await countOf('Failed')).toBe(0);
  });
});
