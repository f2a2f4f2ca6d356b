/**
 * Rounds of `kill -9` under load: writers write through the SDK, a random node is killed (in each fifth round and the
 * last, all of them), the killed are started again, and everything that was ever acknowledged is read back.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { documentStore, Ledger, Load } from '@kv/bench';
import { connect } from '@kv/client-sdk';
import type { LocalCluster } from '@kv/local-cluster';
import { SeededRandom } from '@kv/simulation';

export interface KillOptions {
  readonly rounds: number;
  /** Milliseconds that each round writes; the kill comes somewhere in the middle. */
  readonly roundMs: number;
  readonly seed: number;
  readonly log?: (line: string) => void;
}

export interface KillReport {
  readonly rounds: number;
  readonly kills: number;
  readonly acknowledged: number;
  /** Writes whose outcome is open: unknown, or refused while too few nodes were up. */
  readonly open: number;
  readonly keysRead: number;
  readonly lost: readonly string[];
}

/** However slow the machine is, a kill has so many acknowledged writes of its round to lose. */
const writesBeforeKill = 60;
const writers = 8;
const keysOfEach = 20;
const valueBytes = 10_000;

export async function runKillRounds(cluster: LocalCluster, options: KillOptions): Promise<KillReport> {
  const random = new SeededRandom(options.seed);
  const addresses = cluster.nodes.map(({ address }) => address).join(',');
  await using client = await connect(`kv://${addresses}`);
  const { rounds, roundMs } = options;
  const keyspace = client.keyspace<Uint8Array>('default');
  const store = documentStore(keyspace, valueBytes, { timeoutMs: 2000 });
  const ledger = new Ledger();
  await using load = new Load();
  let kills = 0;
  /** Each stage of a round writes new keys, so that a later stage cannot overwrite a lost write. */
  let stage = 0;
  for (let writer = 0; writer < writers; writer += 1) {
    load.addCaller(0, (turn) => ledger.write(store, `${stage}-${writer}-${turn % keysOfEach}`));
  }
  for (let round = 1; round <= rounds; round += 1) {
    const victims = round % 5 === 0 || round === rounds ? cluster.nodes : [random.pick(cluster.nodes)];
    const enough = load.done + writesBeforeKill;
    await sleep(roundMs * (0.2 + 0.4 * random.next()));
    while (load.done < enough && load.unexpectedErrors.size === 0) await sleep(10);
    for (const victim of victims) victim.kill('SIGKILL');
    kills += victims.length;
    stage += 1;
    await Promise.all(victims.map(({ exited }) => exited));
    await sleep(roundMs * 0.3);
    stage += 1;
    await Promise.all(victims.map((victim) => victim.restart()));
    await sleep(roundMs * 0.2);
    stage += 1;
    await cluster.waitReady();
    const names = victims.map(({ name }) => name).join(', ');
    options.log?.(`round ${round}/${rounds}: killed ${names}; ${load.done} acknowledged so far`);
  }
  await load.stop();
  if (load.unexpectedErrors.size > 0) throw new Error([...load.unexpectedErrors].join('\n'));
  const open = Object.values(load.endPhase().failed).reduce((sum, count) => sum + count, 0);
  const lost = await ledger.findLost(documentStore(keyspace, valueBytes).read);
  return { rounds, kills, acknowledged: load.done, open, keysRead: ledger.keys.length, lost };
}
