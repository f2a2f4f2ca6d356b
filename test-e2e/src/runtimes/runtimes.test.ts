/** The packed client in Node, Bun, Deno, Chromium and workerd. They run at the same time, against one cluster. */
// @module-tag thorough
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer, type Server } from 'node:tls';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import type { Browser } from 'playwright-core';
import { transformWithOxc } from 'vite';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { workspace } from '../bundled-command.ts';
import { PackedPackages } from '../packages/packed-packages.ts';
import { type RunningCluster, startCluster } from '../running-cluster.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { cases, type Setting } from './calls.ts';
import { bundle, findProgram, launchChromium, runScript, startWorker } from './programs.ts';
import { type Site, startSite } from './site.ts';

const runtimes = ['node', 'bun', 'deno', 'chromium', 'workerd'] as const;
type Runtime = (typeof runtimes)[number];

const lacks = (runtime: Runtime) => runtime !== 'node' && findProgram(runtime) === undefined;
const titled = (runtime: Runtime, title: string) => (lacks(runtime) ? `${title} (needs ${runtime} on PATH)` : title);

const started = new AsyncDisposableStack();
let home: string;
let running: RunningCluster;
let site: Site;
let browser: Browser | undefined;

beforeAll(async () => {
  home = started.use(await makeTemporaryFolder()).path;
  await installClients();
  running = started.use(await startCluster());
  site = started.use(await startSite(running.cluster.node(1).address));
  site.paths.set('/', () => '<!doctype html>');
  await using kv = await connect(`${running.connection}?timeout=60s`);
  await kv.keyspaces.create('strong', { mode: 'strong', changesKeptMs: 3_600_000 });
  await kv.keyspaces.create('siblings', { conflict: 'siblings' });
  if (!lacks('chromium')) browser = started.use(await launchChromium());
}, 300_000);

afterAll(() => started.disposeAsync());

/** Unpacks both packages. The client has no dependencies. */
async function installClients(): Promise<void> {
  const packed = await PackedPackages.pack(home, ['./dist/client-sdk']);
  for (const [name, tarball] of Object.entries({ kv: 'kv', '@kv/client-sdk': 'kv-client-sdk' })) {
    const target = join(home, 'node_modules', name);
    await mkdir(target, { recursive: true });
    await promisify(execFile)('tar', ['-xzf', packed.tarballOf(tarball), '-C', target, '--strip-components=1']);
  }
  await writeFile(join(home, 'package.json'), JSON.stringify({ type: 'module', dependencies: { kv: '*' } }));
  const calls = await readFile(join(import.meta.dirname, 'calls.ts'), 'utf8');
  await writeFile(join(home, 'calls.js'), (await transformWithOxc(calls, 'calls.ts')).code);
}

/** Runs a module in a page, and returns its default export. */
async function runInPage(name: string, code: string, host = site.host): Promise<unknown> {
  const script = await bundle(home, name, code);
  site.paths.set(`/${name}.js`, () => script);
  await using page = await browser!.newPage();
  await page.goto(`http://${host}/`, { timeout: 0 });
  return await page.evaluate(`import('/${name}.js').then((module) => module.default)`);
}

async function exampleOf(language: string): Promise<string> {
  const guide = await readFile(join(workspace, 'docs/guides/browsers-and-workers.md'), 'utf8');
  return new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\`$`, 'm').exec(guide)![1]!;
}

describe('the calls', () => {
  const results = new Map<Runtime, Promise<Record<string, string>>>();

  async function runIn(runtime: Runtime): Promise<unknown> {
    const webSocketUrl = `ws://${site.host}/kv`;
    const isWeb = runtime === 'chromium' || runtime === 'workerd';
    const target = isWeb ? webSocketUrl : `kv://${running.cluster.node(1).address}`;
    const setting: Setting = { runtime, target, webSocketUrl, killUrl: `http://${site.host}/kill/${runtime}` };
    const start = `import * as sdk from 'kv'; import { runCases } from './calls.js';
      const run = () => runCases(sdk, ${JSON.stringify(setting)});`;
    if (runtime === 'chromium') return runInPage('calls-page', `${start} export default run();`);
    if (runtime !== 'workerd')
      return JSON.parse(await runScript(runtime, home, `${start} console.log(JSON.stringify(await run()));`));
    await using worker = await startWorker(
      home,
      'calls-worker',
      `${start} export default { fetch: async () => Response.json(await run()) };`,
    );
    return await (await fetch(worker.url)).json();
  }

  // The node restarts once, when every runtime has come to this case or has failed.
  beforeAll(async () => {
    const node = running.cluster.node(1);
    const present = runtimes.filter((runtime) => !lacks(runtime));
    const arrivals = present.map((runtime) => {
      const result = runIn(runtime) as Promise<Record<string, string>>;
      results.set(runtime, result);
      return new Promise<unknown>((arrive) => {
        result.then(arrive, arrive);
        site.paths.set(`/kill/${runtime}`, () => (arrive(undefined), killed.then(() => 'dead')));
      });
    });
    const killed = Promise.all(arrivals).then(() => (node.kill(), node.exited));
    await killed;
    await node.start();
    await Promise.allSettled(results.values());
  }, 300_000);

  for (const runtime of runtimes) {
    describe.skipIf(lacks(runtime))(titled(runtime, `the client in ${runtime}`), () => {
      it.each(Object.keys(cases))('%s', async (title) => {
        expect((await results.get(runtime))?.[title]).toBe('passed');
      });
    });
  }
});

describe.skipIf(findProgram('openssl') === undefined)('a certificate for another host (needs openssl on PATH)', () => {
  let server: Server;
  let pem: string;

  beforeAll(async () => {
    const key = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout other.key -out other.pem';
    const subject = '-subj /CN=other -addext subjectAltName=DNS:other.example -addext basicConstraints=CA:FALSE';
    await promisify(execFile)('openssl', `req -x509 ${key} ${subject}`.split(' '), { cwd: home });
    pem = await readFile(join(home, 'other.pem'), 'utf8');
    const credentials = { key: await readFile(join(home, 'other.key')), cert: pem };
    server = createServer(credentials, (socket) =>
      socket
        .on('error', () => undefined)
        .end()
        .resume(),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
  });
  afterAll(() => void server.close());

  for (const runtime of ['node', 'bun', 'deno'] as const) {
    it.skipIf(lacks(runtime))(titled(runtime, `is refused at an IP address in ${runtime}`), async () => {
      const nodes = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
      const code = `import { connect } from 'kv';
        let reason;
        // On a busy machine, an attempt may run out of time before the handshake.
        do reason = await connect(${JSON.stringify({ nodes, tls: { ca: pem } })}).catch(({ message }) => message);
        while (/no (hello|answer) in/.test(reason));
        console.log(reason);`;
      expect(await runScript(runtime, home, code)).toContain('its certificate is not for this address');
    });
  }
});

/** The result of `node:zlib` would depend on the library that this Node links, and on the CPU. */
function gzipBytes(code: string): number {
  // GNU gzip makes about 100 bytes less of the client than zlib, which web servers and the gzip of macOS use.
  const isGnu = execFileSync('gzip', ['--version'], { stdio: 'pipe' }).includes('Free Software Foundation');
  return execFileSync('gzip', ['-6n'], { input: code }).length + (isGnu ? 100 : 0);
}

describe('a bundle', () => {
  it.each(['kv', '@kv/client-sdk'])(
    'of %s for browsers has at most 70 kB with gzip, and nothing of Node',
    async (name) => {
      const code = await bundle(home, 'all', `export { connect, createClient, fromEnv, KvError } from '${name}';`);
      expect(gzipBytes(code)).toBeLessThan(70_000);
      expect(code).not.toMatch(/["'`]node:|\b(process|Buffer|require)\s*[.(]/);
    },
  );

  it.each(['workerd', 'worker', 'edge-light'])(
    'for the condition %s has nothing of Node, also with unstorage',
    async (condition) => {
      const imports =
        "export * from 'kv'; export * as sdk from '@kv/client-sdk'; export { default } from 'kv/unstorage';";
      expect(await bundle(home, 'edge', imports, [condition])).not.toMatch(/["'`]node:/);
    },
  );

  it('can read the answer to a change of a keyspace that a member has not confirmed', async () => {
    const code = await bundle(home, 'connect', "export { connect } from 'kv';");
    expect(code).toMatch(/"topology-behind":\s*\[49,/);
  });

  it('for the web has the exports that its types name', async () => {
    const names = (file: string) =>
      `console.log(Object.keys(await import('./node_modules/kv/dist/client-sdk/${file}.js')).join());`;
    const [web, node] = (await runScript('node', home, names('web') + names('node'))).split('\n');
    expect(web).toBe(node);
  });
});

describe.skipIf(lacks('chromium'))(titled('chromium', 'a page'), () => {
  const connecting = (target: string) =>
    `import { connect } from 'kv'; export default connect('${target}').then((kv) => kv.close(), (error) => error.code + ' ' + error.message);`;

  it('uses collections', async () => {
    const code = `import { connect } from 'kv'; import { collection, counters, openDatabase, queue } from 'kv/collections';
      const any = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
      async function run() {
        const kv = await connect('ws://${site.host}/kv?timeout=60s');
        const orders = collection(any, { indexes: { byItem: 'item' } });
        const db = await openDatabase(kv, 'page', { orders, stock: counters(), mail: queue(any) });
        await db.transaction((tx) => {
          tx.stock.add('tea', 1, { max: 1 });
          tx.mail.enqueue(tx.orders.insert({ id: 'first', item: 'tea' }));
        });
        return [await new Promise((resolve) => db.mail.work(resolve)), (await db.orders.byItem.page('tea')).items];
      }
      export default run();`;
    expect(await runInPage('collections-page', code)).toEqual(['first', [{ id: 'first', item: 'tea' }]]);
  });

  it('of the guide shows what others write', async () => {
    const html = (await exampleOf('html')).replace('127.0.0.1:7400', `${site.host}/kv`);
    const [, code = ''] = /<script type="module">([^]*)<\/script>/.exec(html) ?? [];
    const script = await bundle(home, 'guide-page', code);
    site.paths.set('/guide', () => html.replace(code, "import '/guide.js';")).set('/guide.js', () => script);
    await using page = await browser!.newPage();
    page.setDefaultTimeout(0);
    await page.goto(`http://${site.host}/guide`);
    await using kv = await connect(`${running.connection}?timeout=60s`);
    await kv.keyspace().set('message', 'from elsewhere');
    await page.getByText('from elsewhere').waitFor();
    await page.getByRole('textbox').fill('from the page');
    await page.keyboard.press('Enter');
    await page.getByText('from the page').waitFor();
    expect(await kv.keyspace().get('message')).toBe('from the page');
  });

  it('of another origin is told what the node needs', async () => {
    const host = site.host.replace('127.0.0.1', 'localhost');
    expect(await runInPage('foreign', connecting(`kv://${running.cluster.node(2).address}`), host)).toMatch(
      new RegExp(
        `^UNAUTHENTICATED .*a web page of http://${host} may connect only if the node's --cors names this origin`,
      ),
    );
  });

  it('is told if the server opens no WebSocket', async () => {
    expect(await runInPage('plain', connecting(`ws://${site.host}/plain`))).toMatch(
      /^UNREACHABLE .*opens no WebSocket.*a proxy must pass/,
    );
  });
});

describe.skipIf(lacks('workerd'))(titled('workerd', 'a worker'), () => {
  it('of the guide serves concurrent requests', async () => {
    const KV_URL = `ws://${site.host}/kv?timeout=60s`;
    await using worker = await startWorker(home, 'guide-worker', await exampleOf('js'), { KV_URL });
    const ask = async (path: string, init?: RequestInit) => (await fetch(`${worker.url}/${path}`, init)).text();
    const paths = ['a', 'b', 'c'];
    await Promise.all(paths.map((path) => ask(path, { method: 'PUT', body: `page ${path}` })));
    expect(await Promise.all(paths.map((path) => ask(path)))).toEqual(['page a', 'page b', 'page c']);
  });

  it('that keeps a client for the next request is warned', async () => {
    const code = `import { createClient } from 'kv'; let kv;
      export default { fetch: async () => Response.json(await (kv ??= createClient('ws://${site.host}/kv?timeout=60s')).keyspace().has('key')) };`;
    await using worker = await startWorker(home, 'kept', code);
    for (const _ of [1, 2]) await (await fetch(worker.url)).text();
    await vi.waitFor(() => expect(worker.printed()).toContain('KV_SHARED_CLIENT'));
  });

  it('that creates a client at the top of its module does not start, and is told why', async () => {
    const code = `import { createClient } from 'kv'; const kv = createClient('ws://${site.host}/kv');
      export default { fetch: async () => new Response(await kv.keyspace().get('key')) };`;
    await expect(startWorker(home, 'shared', code)).rejects.toThrow('create the client in the handler');
  });
});
