/** Clients in two data centres: what each notices of the other one, also while the two are cut off from each other. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Keyspace, KvError } from '@kv/client-sdk';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { type Centre, TwoCentres } from './two-centres.ts';

export interface CentresLoad {
  /** Calls a second in each data centre, half of them writes. */
  readonly perSecond: number;
  readonly calmSeconds: number;
  readonly cutSeconds: number;
}

export interface CentresFound {
  /** Of writes at `local-quorum`, in milliseconds: with copies in one data centre only, and in both. */
  readonly medianMs: { readonly one: number; readonly both: number };
  /** The messages that went to the other data centre, for each write. */
  readonly messagesAcross: number;
  /** The part of `messagesAcross` that went through a relay. */
  readonly relayedAcross: number;
  /** While the data centres were cut off from each other. */
  readonly calls: Readonly<Record<Centre, number>>;
  /** Errors of all calls by their codes. */
  readonly failed: Readonly<Record<string, number>>;
  /** True if all nodes had the same versions in the end. */
  readonly isEqual: boolean;
  /** After the cut, until they had them, or until the run gave up. */
  readonly equalAfterSeconds: number;
}

export const quick: CentresLoad = { perSecond: 40, calmSeconds: 4, cutSeconds: 12 };

const keys = 200;
const longestSeconds = 120;
const levels = { readLevel: 'local-quorum', writeLevel: 'local-quorum' } as const;

export async function runCentres(load: CentresLoad): Promise<CentresFound> {
  await using folder = await makeTemporaryFolder();
  await using cluster = await TwoCentres.start(folder.path);
  await using berlin = await connect({ nodes: cluster.addressesIn('berlin') });
  await using paris = await connect({ nodes: cluster.addressesIn('paris') });
  await berlin.keyspaces.create('one', { replicas: { berlin: 3 }, ...levels });
  await berlin.keyspaces.create('both', { replicas: { berlin: 3, paris: 3 }, ...levels });
  const failed: Record<string, number> = {};
  const work = (keyspace: Keyspace, seconds: number): Promise<number[]> => {
    return keepBusy(keyspace, { perSecond: load.perSecond, seconds, failed });
  };

  const before = cluster.crossed;
  const [one, both] = await Promise.all(['one', 'both'].map((name) => work(berlin.keyspace(name), load.calmSeconds)));
  const after = cluster.crossed;
  const writes = both?.length ?? 0;
  cluster.cut();
  const [here, there] = await Promise.all(
    [berlin, paris].map((client) => work(client.keyspace('both'), load.cutSeconds)),
  );
  cluster.mend();
  const mendedAt = performance.now();
  const addresses = [...cluster.addressesIn('berlin'), ...cluster.addressesIn('paris')];
  let isEqual = await areEqual(addresses);
  while (!isEqual && performance.now() - mendedAt < longestSeconds * 1000) {
    await sleep(500);
    isEqual = await areEqual(addresses);
  }
  return {
    medianMs: { one: medianOf(one), both: medianOf(both) },
    messagesAcross: (after.writes - before.writes) / writes,
    relayedAcross: (after.relayed - before.relayed) / writes,
    calls: { berlin: 2 * (here?.length ?? 0), paris: 2 * (there?.length ?? 0) },
    failed,
    isEqual,
    equalAfterSeconds: (performance.now() - mendedAt) / 1000,
  };
}

/** How long each write took that succeeded, in milliseconds. Calls begin when it is their time, however long others take. */
async function keepBusy(
  keyspace: Keyspace,
  { perSecond, seconds, failed }: { perSecond: number; seconds: number; failed: Record<string, number> },
): Promise<number[]> {
  const took: number[] = [];
  const call = async (number: number): Promise<void> => {
    // Each key is read and written by turns.
    const key = `key-${(Math.floor(number / 2) * 7) % keys}`;
    const beganAt = performance.now();
    try {
      if (number % 2 === 0) return void (await keyspace.get(key));
      await keyspace.set(key, number);
      took.push(performance.now() - beganAt);
    } catch (error) {
      const code = error instanceof KvError ? error.code : String(error);
      failed[code] = (failed[code] ?? 0) + 1;
    }
  };
  const calls: Promise<void>[] = [];
  for (const beganAt = performance.now(); calls.length < perSecond * seconds; await sleep(5)) {
    const due = Math.min(perSecond * seconds, ((performance.now() - beganAt) * perSecond) / 1000);
    while (calls.length < due) calls.push(call(calls.length));
  }
  await Promise.all(calls);
  return took;
}

function medianOf(times: readonly number[] = []): number {
  return times.toSorted((a, b) => a - b)[Math.floor(times.length / 2)] ?? Number.NaN;
}

/** Whether the disks of all nodes hold the same versions of the same keys, at least of one. False if a node does not answer now. */
async function areEqual(addresses: readonly string[]): Promise<boolean> {
  const copies = await Promise.all(addresses.map((address) => versionsAt(address).catch(() => undefined)));
  return Boolean(copies[0]) && copies.every((copy) => copy === copies[0]);
}

async function versionsAt(address: string): Promise<string> {
  const versions: string[] = [];
  for (let cursor: string | undefined = ''; cursor !== undefined;) {
    const more = cursor === '' ? '' : `&cursor=${cursor}`;
    const answer = await fetch(`http://${address}/v1/keyspaces/both/keys?limit=1000&values=false&r=1${more}`);
    if (!answer.ok) throw new Error(`${address} answers ${answer.status}`);
    const page = (await answer.json()) as { items: { key: string; version: string }[]; cursor?: string };
    versions.push(...page.items.map(({ key, version }) => `${key} ${version}`));
    ({ cursor } = page);
  }
  return versions.join('\n');
}
