/** Six real processes in two data centres. Each message between the two takes a while. */
import { type LaunchedNode, LocalCluster } from '@kv/local-cluster';
import { FaultyNetwork } from '../faults/network/faulty-network.ts';
import type { Direction, LinkRule } from '../faults/network/links.ts';

export const centres = { berlin: [1, 2, 3], paris: [4, 5, 6] } as const;
export type Centre = keyof typeof centres;

const oneWayMs = 50;
/** Messages that hold what a client wrote. */
const writes: ReadonlySet<string> = new Set(['relayed-write', 'replica-write', 'hint-write']);

/** Counts messages with a write that went from one data centre to the other. */
interface Crossed {
  writes: number;
  /** The messages that went to a relay. The rest are repeats for owners that were late. */
  relayed: number;
}

export class TwoCentres implements AsyncDisposable {
  readonly #cluster: LocalCluster;
  readonly #network: FaultyNetwork;
  readonly #crossed: Crossed;

  private constructor(cluster: LocalCluster, network: FaultyNetwork, crossed: Crossed) {
    this.#cluster = cluster;
    this.#network = network;
    this.#crossed = crossed;
  }

  static async start(data: string): Promise<TwoCentres> {
    const crossed = { writes: 0, relayed: 0 };
    const network = new FaultyNetwork((from, to, { type }) => {
      if (!writes.has(type) || isInBerlin(from) === isInBerlin(to)) return;
      crossed.writes += 1;
      if (type === 'relayed-write') crossed.relayed += 1;
    });
    const launch = async (node: LaunchedNode) => ({
      environment: { KV_LISTEN: await network.front(node), KV_MEMORY_BUDGET: '32' },
    });
    const dataCentres = { berlin: centres.berlin.length, paris: centres.paris.length };
    let cluster: LocalCluster | undefined;
    try {
      cluster = await LocalCluster.start({ dataCentres, port: 'free', data, launch });
      const started = new TwoCentres(cluster, network, crossed);
      started.mend();
      await cluster.waitReady();
      return started;
    } catch (error) {
      await cluster?.stop();
      await network[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The counts since the start. */
  get crossed(): Crossed {
    return { ...this.#crossed };
  }

  /** `host:port` of each node there. */
  addressesIn(centre: Centre): string[] {
    return centres[centre].map((number) => this.#cluster.node(number).address);
  }

  /** Kills its nodes, and resolves when they have exited. */
  async kill(centre: Centre): Promise<void> {
    const nodes = centres[centre].map((number) => this.#cluster.node(number));
    for (const node of nodes) node.kill('SIGKILL');
    await Promise.all(nodes.map(({ exited }) => exited));
  }

  /** Nothing passes between the two. */
  cut(): void {
    this.#rule({ type: 'cut' });
  }

  mend(): void {
    this.#rule({ type: 'delay', ms: oneWayMs });
  }

  #rule(rule: LinkRule): void {
    const name = (number: number): string => this.#cluster.node(number).name;
    const pairs = centres.berlin.flatMap((one) => centres.paris.map((other) => [name(one), name(other)] as const));
    this.#network.links.set([...pairs, ...pairs.map(([one, other]): Direction => [other, one])], rule);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster.stop();
    await this.#network[Symbol.asyncDispose]();
  }
}

function isInBerlin(name: string): boolean {
  return centres.berlin.some((number) => name === `node-${number}`);
}
