/** Follows the runbook for data centres through an outage, the return and a loss for good. It types the page's own commands. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fetchDataCentres } from '@kv/admin-client';
import { connect, type Keyspace, KvError } from '@kv/client-sdk';
import { runInShell, workspace } from '../bundled-command.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { TwoCentres } from './two-centres.ts';

export interface RunbookFound {
  /** The writes of the client in Berlin, each followed by a read. */
  readonly writes: number;
  /** The errors of its calls, by their codes. */
  readonly failed: Readonly<Record<string, number>>;
  /** From the end of the cut until Paris passed the probe for `caught-up`. */
  readonly caughtUpAfterSeconds: number;
}

const waitMs = 300_000;
const writeEveryMs = 50;

/** @throws AssertionError if a step does not do what the runbook says */
export async function followRunbook(): Promise<RunbookFound> {
  await using folder = await makeTemporaryFolder();
  await using cluster = await TwoCentres.start(join(folder.path, 'cluster'));
  const [berlin, paris] = [cluster.addressesIn('berlin'), cluster.addressesIn('paris')];
  const kv = (start: string): Promise<string> =>
    runInShell(`${commandInRunbook(start)}\necho "exit code $?"`, folder.path, { KV_URL: `kv://${berlin.join()}` });
  const stateOfParis = async () => (await fetchDataCentres(berlin[0] as string))?.find(({ name }) => name === 'paris');

  assert.match(await kv('kv keyspace create orders'), /exit code 0/);
  await using client = await connect(`kv://${[...paris, ...berlin].join()}?data-centre=berlin`);
  const orders = client.keyspace<number>('orders');
  await using load = new SteadyWrites(orders);
  await until('Paris has no complete moment', async () => (await stateOfParis())?.completeUntil !== undefined);

  cluster.cut();
  const cutAtMs = Date.now();
  await until('Paris stays reachable', async () => (await stateOfParis())?.reachable === false);
  await until('no writes wait for Paris', async () => ((await stateOfParis())?.waitingWrites ?? 0) > 0);
  assert.match(await kv('kv status'), /data centre paris is unreachable.* writes wait for it.* complete up to/);
  assert.ok(((await stateOfParis())?.completeUntil ?? Infinity) <= cutAtMs, 'Paris is called complete after the cut');
  assert.ok(await allPass([...berlin, ...paris], 'healthy'), 'a node that serves fails its health check');
  await load.isSeenByWatch();
  assert.match(await kv('kv backup'), /backup \S+ of 3 members/);

  const missed = load.writes;
  cluster.mend();
  const mendedAt = performance.now();
  await until('Paris stays unreachable', async () => (await stateOfParis())?.reachable === true);
  await until('Paris does not catch up', () => allPass(paris, 'caught-up'));
  const caughtUpAfterSeconds = (performance.now() - mendedAt) / 1000;
  await using abroad = await connect(`kv://${paris.join()}`);
  await requireWrites(abroad.keyspace('orders'), missed);

  await cluster.kill('paris');
  const mayAskAgain = /MEMBER_ALIVE|alive|heard|answer/;
  const answerTo = async (start: string): Promise<string> => {
    let answer = '';
    await until(
      `${start} is refused`,
      async () => /exit code 0|--accept-data-loss/.test((answer = await kv(start))) || !mayAskAgain.test(answer),
    );
    return answer;
  };
  assert.match(
    await answerTo('kv remove --data-centre paris\n'),
    /orders[\s\S]*--accept-data-loss[\s\S]*exit code [^0]/,
  );
  assert.match(await answerTo('kv remove --data-centre paris --accept-data-loss'), /exit code 0/);
  assert.match(await kv('kv remove --data-centre paris --accept-data-loss'), /exit code 0/);
  await client.keyspaces.create('after-the-loss', { mode: 'strong' });

  await load.stop();
  await requireWrites(orders, load.writes);
  return { writes: load.writes, failed: load.failed, caughtUpAfterSeconds };
}

/** Returns the first line of a code block that begins so. A final line end asks for the whole line. */
function commandInRunbook(start: string): string {
  const page = readFileSync(join(workspace, 'docs/operations/data-centres.md'), 'utf8');
  const lines = page.split('\n').map((line) => `${line.trim()}\n`);
  return lines.find((line) => line.startsWith(start)) ?? assert.fail(`the runbook has no command ${start}`);
}

async function until(otherwise: string, isSo: () => Promise<boolean>): Promise<void> {
  for (const startedAt = performance.now(); !(await isSo()); await sleep(500)) {
    assert.ok(performance.now() - startedAt < waitMs, otherwise);
  }
}

async function allPass(addresses: readonly string[], probe: string): Promise<boolean> {
  const answers = await Promise.all(addresses.map((address) => fetch(`http://${address}/readyz?${probe}`)));
  return answers.every(({ ok }) => ok);
}

async function requireWrites(orders: Keyspace<number>, count: number): Promise<void> {
  const found = new Set<unknown>();
  for await (const { value } of orders.scan()) found.add(value);
  const lacking = Array.from({ length: count }, (_, number) => number).filter((number) => !found.has(number));
  assert.deepEqual(lacking, [], 'acknowledged writes are missing');
}

/** Writes and reads one new key after the other. */
class SteadyWrites implements AsyncDisposable {
  /** The keys below this number are acknowledged. */
  writes = 0;
  readonly failed: Record<string, number> = {};
  readonly #orders: Keyspace<number>;
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(orders: Keyspace<number>) {
    this.#orders = orders;
    this.#running = this.#run();
  }

  /** Resolves when a watch has reported a key that is yet to be written. */
  async isSeenByWatch(): Promise<void> {
    const signal = AbortSignal.timeout(waitMs);
    for await (const { found } of this.#orders.watch(keyOf(this.writes + 20), { signal })) if (found) return;
    assert.fail('the watch has ended');
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(): Promise<void> {
    for (; !this.#isStopped; await sleep(writeEveryMs)) {
      const number = this.writes;
      try {
        await this.#orders.set(keyOf(number), number);
        this.writes += 1;
        assert.equal(await this.#orders.get(keyOf(number)), number);
      } catch (error) {
        const code = error instanceof KvError ? error.code : String(error);
        this.failed[code] = (this.failed[code] ?? 0) + 1;
      }
    }
  }
}

function keyOf(number: number): string {
  return `order:${number}`;
}
