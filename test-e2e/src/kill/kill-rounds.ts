/**
 * Rounds of `kill -9` under load: writers write through the SDK, a random node is killed (in each fifth round and the
 * last, all of them), the killed are started again, and everything that was ever acknowledged is read back.
 */
import { connect } from '@kv/client-sdk';
import type { LocalCluster, LocalNode } from '@kv/local-cluster';
import { SeededRandom } from '@kv/simulation';
import { type LostWrite, Writers } from '../load/writers.ts';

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
  readonly lost: readonly LostWrite[];
}

/** However slow the machine is, a kill has so many acknowledged writes of its round to lose. */
const writesBeforeKill = 60;

export async function runKillRounds(cluster: LocalCluster, options: KillOptions): Promise<KillReport> {
  const random = new SeededRandom(options.seed);
  const addresses = cluster.nodes.map(({ address }) => address).join(',');
  await using client = await connect(`kv://${addresses}`);
  const writers = new Writers(client.keyspace<string>('default'));
  let kills = 0;
  for (let round = 1; round <= options.rounds; round += 1) {
    const victims = round % 5 === 0 || round === options.rounds ? cluster.nodes : [random.pick(cluster.nodes)];
    kills += victims.length;
    await runRound(writers, victims, round, options.roundMs, random);
    await cluster.waitReady();
    const names = victims.map(({ name }) => name).join(', ');
    options.log?.(`round ${round}/${options.rounds}: killed ${names}; ${writers.acknowledged} acknowledged so far`);
  }
  const lost = await writers.readBack();
  return {
    rounds: options.rounds,
    kills,
    acknowledged: writers.acknowledged,
    open: writers.failed,
    keysRead: writers.keys,
    lost,
  };
}

async function runRound(
  writers: Writers,
  victims: readonly LocalNode[],
  round: number,
  roundMs: number,
  random: SeededRandom,
): Promise<void> {
  const stop = new AbortController();
  const writing = writers.run(`round-${round}`, stop.signal);
  const enough = writers.acknowledged + writesBeforeKill;
  await elapse(roundMs * (0.2 + 0.4 * random.next()));
  while (writers.acknowledged < enough) await Promise.race([elapse(10), writing]);
  for (const victim of victims) victim.kill('SIGKILL');
  await Promise.all(victims.map(({ exited }) => exited));
  await elapse(roundMs * 0.3);
  await Promise.all(victims.map((victim) => victim.restart()));
  await elapse(roundMs * 0.2);
  stop.abort();
  await writing;
}

function elapse(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
