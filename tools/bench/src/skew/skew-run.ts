/** Measures the capacity of one simulated cluster under loads with more and more popular keys. */
import type { Keyspace } from '@kv/client-sdk/core';
import { SaturatedCluster } from '@kv/simulation/internal';
import { Zipf } from '../cluster/workloads/zipf.ts';
import { Random } from '../measurement/random.ts';
import type { Context } from '../suite.ts';

export const callNames = ['get', 'put'] as const;
export const loadNames = ['uniform', 'Zipf 1.2', 'one key'] as const;

export interface SkewRow {
  readonly nodes: number;
  readonly call: (typeof callNames)[number];
  /** Calls in a virtual second, in the order of `loadNames`. */
  readonly perSecond: readonly number[];
}

/** The median of the 51 clusters in Twitter's public cache traces. */
const exponent = 1.2;
const rankedKeys = 1_000_000;
/** The less popular ranks share the keys of the uniform load, so that the simulator need not store a million values. */
const popularKeys = 200;
const uniformKeys = 2000;
const value = new Uint8Array(10_000);

/** @param effort scales the numbers of keys and calls; 1 is a full run */
export async function runSkew(
  nodes: number,
  effort: number,
  { say, signal }: Pick<Context, 'say' | 'signal'>,
): Promise<SkewRow[]> {
  const [random, zipf] = [new Random(1), new Zipf(rankedKeys, exponent)];
  const keysOf = (name: string, count: number): string[] =>
    Array.from({ length: Math.ceil(effort * count) }, (_, number) => `${name}-${number}`);
  const [popular, uniform] = [keysOf('popular', popularKeys), keysOf('key', uniformKeys)];
  const anyKey = (): string => uniform[random.below(uniform.length)] as string;
  const draws = {
    uniform: anyKey,
    'Zipf 1.2': () => popular[zipf.draw(random)] ?? anyKey(),
    'one key': () => 'popular-0',
  };
  const calls = {
    get: (values: Keyspace, key: string) => values.get(key),
    put: (values: Keyspace, key: string) => values.set(key, value),
  };
  say(`${nodes} nodes start`);
  const cluster = await SaturatedCluster.start(nodes, 'skew');
  await cluster.fill([...popular, ...uniform], value);
  const rows: SkewRow[] = [];
  for (const call of callNames) {
    const perSecond: number[] = [];
    for (const load of loadNames) {
      signal.throwIfAborted();
      say(`${nodes} nodes, ${call}, ${load}`);
      perSecond.push(
        await cluster.capacity(effort * (1500 + 80 * nodes), (values) => calls[call](values, draws[load]())),
      );
    }
    rows.push({ nodes, call, perSecond });
  }
  return rows;
}
