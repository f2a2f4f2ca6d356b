/** What the buttons of "Try it" do to a local cluster. */
import { countByCentre } from '../cluster/data-centres.ts';
import { LocalClusterError } from '../cluster/errors.ts';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import type { LocalNode } from '../cluster/local-node.ts';
import { DemoLoad, type LoadState } from './load.ts';

export interface TryItState {
  readonly nodes: readonly TryItNode[];
  readonly isAdding: boolean;
  /** True if the autoscaler adds and removes the nodes. */
  readonly isScaled: boolean;
  readonly load: LoadState;
}

export interface TryItNode {
  readonly number: number;
  readonly name: string;
  readonly address: string;
  readonly dataCentre?: string;
  readonly state: 'running' | 'starting' | 'stopped';
  readonly pid?: number;
  readonly isDiskHung?: boolean;
}

export class Controls {
  readonly #cluster: LocalCluster;
  readonly #isScaled: boolean;
  readonly #load = new DemoLoad();
  readonly #starting = new Set<LocalNode>();
  /** A process may still be listed for a moment after its kill. */
  readonly #killed = new Map<LocalNode, number>();
  #isAdding = false;

  constructor(cluster: LocalCluster, isScaled: boolean) {
    this.#cluster = cluster;
    this.#isScaled = isScaled;
  }

  get state(): TryItState {
    return { nodes: this.#nodes, isAdding: this.#isAdding, isScaled: this.#isScaled, load: this.#load.state };
  }

  get running(): readonly TryItNode[] {
    return this.#nodes.filter(({ state }) => state === 'running');
  }

  get #nodes(): readonly TryItNode[] {
    return this.#cluster.nodes.map((node) => {
      const { number, name, address, dataCentre, runningPid: pid } = node;
      const named = { number, name, address, ...(dataCentre !== undefined && { dataCentre }) };
      if (this.#starting.has(node)) return { ...named, state: 'starting' };
      if (pid === undefined || pid === this.#killed.get(node)) return { ...named, state: 'stopped' };
      return { ...named, state: 'running', pid, ...(node.isDiskHung && { isDiskHung: true }) };
    });
  }

  /** Does what the path of a request names. Returns undefined if it names nothing. */
  press(path: string): Promise<void> | undefined {
    if (path === '/load/start')
      return this.#load.start(
        this.running.map(({ address }) => address),
        countByCentre(this.#cluster.nodes),
      );
    if (path === '/load/stop') return Promise.resolve(this.#load.stop());
    if (path === '/nodes') return this.#add();
    const [, centre, toCentre] = /^\/data-centres\/([\w-]+)\/(kill|start)$/.exec(path) ?? [];
    const inCentre = this.#nodes.filter(({ dataCentre }) => centre !== undefined && dataCentre === centre);
    if (inCentre.length > 0) return toCentre === 'kill' ? this.#killAll(inCentre) : this.#startAll(inCentre);
    const [, number, action] = /^\/nodes\/(\d{1,2})\/(kill|start|remove|hang|resume)$/.exec(path) ?? [];
    if (action === 'kill') return this.#kill(Number(number));
    if (action === 'start') return this.#start(Number(number));
    if (action === 'remove') return this.#remove(Number(number));
    if (action === 'hang') return Promise.resolve(this.#cluster.node(Number(number)).hangDisk());
    if (action === 'resume') return Promise.resolve(this.#cluster.node(Number(number)).resumeDisk());
    return undefined;
  }

  close(): void {
    this.#load.stop();
  }

  async #kill(number: number): Promise<void> {
    const node = this.#cluster.node(number);
    const { running } = this;
    const pid = running.find((each) => each.number === number)?.pid;
    if (pid === undefined) throw new LocalClusterError('NODE_FAILED', `${node.name} is not running`);
    if (running.length === 1) {
      const reason = `${node.name} is the last node that runs, and the cluster would end with it: start another one first`;
      throw new LocalClusterError('NODES_DIFFER', reason);
    }
    process.kill(pid, 'SIGKILL');
    this.#killed.set(node, pid);
    await node.exitOf(pid);
  }

  async #killAll(nodes: readonly TryItNode[]): Promise<void> {
    const running = nodes.filter(({ state }) => state === 'running');
    if (running.length === this.running.length) {
      const reason = 'no other data centre runs, and the cluster would end with this one: start another one first';
      throw new LocalClusterError('NODES_DIFFER', reason);
    }
    await Promise.all(running.map(({ number }) => this.#kill(number)));
  }

  async #startAll(nodes: readonly TryItNode[]): Promise<void> {
    await Promise.all(nodes.filter(({ state }) => state === 'stopped').map(({ number }) => this.#start(number)));
  }

  async #start(number: number): Promise<void> {
    const node = this.#cluster.node(number);
    if (this.#starting.has(node)) throw new LocalClusterError('NODE_RUNNING', `${node.name} is starting already`);
    this.#starting.add(node);
    try {
      await node.start();
    } finally {
      this.#starting.delete(node);
    }
  }

  async #add(): Promise<void> {
    this.#requireFixedSize();
    if (this.#isAdding) throw new LocalClusterError('NODES_DIFFER', 'another node is joining: wait until it runs');
    this.#isAdding = true;
    try {
      await this.#cluster.join();
    } finally {
      this.#isAdding = false;
    }
  }

  async #remove(number: number): Promise<void> {
    this.#requireFixedSize();
    await this.#cluster.dismiss(number);
  }

  #requireFixedSize(): void {
    if (!this.#isScaled) return;
    throw new LocalClusterError('NODES_DIFFER', 'this cluster runs with --autoscale, and chooses its size by itself');
  }
}
