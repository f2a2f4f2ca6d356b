/** Runs one client through one situation, against today's nodes in the simulator. */
import type { connectWith, Keyspace, KvClient, KvError } from '@kv/client-sdk';
import { SeededRandom, World } from '@kv/simulation';
import {
  awaitWithin,
  beginFault,
  configOf,
  Distances,
  drawLatency,
  type Fault,
  limits,
  optionsOf,
  percentile,
  runUntil,
  sdkPorts,
  SimulatedCluster,
} from '@kv/simulation/internal';
import type { Figures } from './judge.ts';
import { Uplink, type UplinkOptions } from './uplink.ts';

export interface Situation {
  readonly name: string;
  /** The number of runs whose figures are averaged. Default: 2. */
  readonly seeds?: number;
  /** Default: 3. */
  readonly nodes?: number;
  /** The factor by which the nodes' CPUs are slower than real ones. Default: 1. */
  readonly slowdown?: number;
  readonly uplink?: UplinkOptions;
  /** Stores keys and warms the client up. Nothing here is measured. */
  readonly prepare: (program: Program) => Promise<unknown>;
  /** Resolves when all calls have ended. */
  readonly run: (program: Program) => Promise<unknown>;
}

/** The keyspaces and helpers that a situation can use. */
export interface Program {
  readonly eventual: Keyspace;
  readonly strong: Keyspace;
  /** Gives every client the same numbers. */
  readonly random: SeededRandom;
  /** Makes a call, and records how it ends. It rejects only if the error is no `KvError`. */
  readonly call: (make: () => Promise<unknown>) => Promise<void>;
  readonly sleep: (ms: number) => Promise<void>;
  /** Begins a fault at the node with this index. It ends after `forMs` at the latest. */
  readonly fault: (node: number, fault: Fault, forMs: number) => void;
}

interface EndedCall {
  readonly ms: number;
  readonly error: KvError | undefined;
}

/** Answers to abandoned requests still take bandwidth after the last call has ended. */
const lingerMs = 500;

export async function runSituation(situation: Situation, connect: typeof connectWith, seed: number): Promise<Figures> {
  const { nodes = 3, slowdown = 1 } = situation;
  const options = optionsOf(seed, { nodes });
  const world = new World({ seed, network: options.network });
  const random = new SeededRandom(`${seed}/comparison`);
  const within = <Result>(otherwise: string, promise: Promise<Result>): Promise<Result> =>
    awaitWithin(world, `${situation.name}, seed ${seed}: ${otherwise}`, limits.workload, promise);
  const failures: string[] = [];
  const cluster = new SimulatedCluster(world, {
    options: { ...options.cluster, compress: false },
    keyspaces: options.keyspaces.map((keyspace) => configOf({ ...keyspace, replicas: Math.min(3, nodes) })),
    disk: options.disk,
    clockSpreadMs: 0,
    slowdown,
    replacements: {},
    random: random.fork('cluster'),
    failed: (message) => failures.push(message),
  });
  for (const node of cluster.nodes.values()) node.start(true);
  await runUntil(world, 'the nodes were not ready', limits.ready, () => cluster.ready);

  const machine = world.machine('client');
  machine.start();
  const ports = sdkPorts(world, cluster, machine, random.fork('client'));
  const uplink = new Uplink(world.scheduler, ports.transport, situation.uplink);
  const connecting = connect({ ...ports, transport: uplink }, { nodes: cluster.addresses });
  const kv = await within('the client did not connect', connecting);

  const [warmUp, calls]: [EndedCall[], EndedCall[]] = [[], []];
  const scene = { world, cluster, kv, random: random.fork('program') };
  await within('the preparation did not end', situation.prepare(programOf(scene, warmUp)));
  const bytesBefore = uplink.bytes;
  await within('the calls did not end', situation.run(programOf(scene, calls)));
  await world.run(lingerMs);

  failures.push(...warmUp.flatMap(({ error }) => (error ? `a call failed in the preparation: ${error.message}` : [])));
  if (failures.length > 0) throw new Error(`${situation.name}, seed ${seed}: ${failures[0]}`);
  const durations = calls.map(({ ms }) => ms);
  return {
    calls: calls.length,
    failed: calls.filter(({ error }) => error !== undefined).length,
    unknown: calls.filter(({ error }) => error?.outcome === 'unknown').length,
    bytes: uplink.bytes - bytesBefore,
    p99Ms: percentile(durations, 0.99),
  };
}

interface Scene {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly kv: KvClient;
  readonly random: SeededRandom;
}

function programOf({ world, cluster, kv, random }: Scene, calls: EndedCall[]): Program {
  return {
    eventual: kv.keyspace('eventual'),
    strong: kv.keyspace('strong'),
    random,
    async call(make) {
      const began = world.now;
      const error = await make().then(() => undefined, onlyKvError);
      calls.push({ ms: world.now - began, error });
    },
    sleep: (ms) => new Promise((resolve) => world.scheduler.after(ms, resolve)),
    fault(index, fault, forMs) {
      const node = [...cluster.nodes.values()][index];
      if (node === undefined) throw new RangeError(`the cluster has no node with the index ${index}`);
      const setup = { ...drawLatency(0), layout: { kind: 'one-centre' }, victim: index } as const;
      beginFault(fault, forMs, world, node, new Distances(world.network, setup, cluster.addresses));
    },
  };
}

/** Each release has its own class `KvError`, so `instanceof` cannot recognise it. */
function onlyKvError(error: unknown): KvError {
  if (error instanceof Error && error.name === 'KvError') return error as KvError;
  throw error;
}
