/** Starts and stops the members of a store. */
import { ClockOffsets, ClusterNode, defaultStrategies, type MemberConfig, type Strategies } from '@kv/cluster-node';
import { systemRandom, threadPool } from '@kv/member-host';
import { defaultFounding } from '@kv/wire';
import { EmbeddedError } from './errors.ts';
import { Network } from './network.ts';
import type { Store } from './store.ts';
import { BackgroundTimers, defer, foregroundTimers, keepAlive } from './time.ts';

const mebibyte = 1024 * 1024;
/** Only a defect makes a start take this long. */
const startTimeoutMs = 60_000;

/** The members share one clock, so they do not compare clocks. Otherwise each would take a jump of it for a fault of its own. */
const strategies: Strategies = {
  ...defaultStrategies,
  clockOffsets: (clock, _others, certain) => new ClockOffsets(clock, () => [], certain),
};

/** A restarted server waits long for members that may know its folder to be an older copy. Nothing can replace files in memory. */
const quickRestart = { witnessMs: 0, confirmationMs: 500 };

const silentLog = { info: () => undefined, warn: () => undefined, error: () => undefined };

export class EmbeddedCluster {
  readonly network: Network = new Network();
  readonly #store: Store;
  readonly #memoryBudget: number;
  /** The members that are open, by id. A member that has failed stays here until it is stopped. */
  readonly #open = new Map<string, { readonly member: ClusterNode; readonly timers: BackgroundTimers }>();
  /** The last start or stop. They run one at a time. */
  #queue: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | undefined;

  /** @param memoryBudget of each member, in MiB */
  constructor(store: Store, memoryBudget: number) {
    this.#store = store;
    this.#memoryBudget = memoryBudget;
  }

  isRunning(id: string): boolean {
    return this.network.members.some((member) => member.id === id);
  }

  /** Resolves when all running members serve, and see each other alive. @throws EmbeddedError */
  start(members: readonly MemberConfig[]): Promise<void> {
    if (this.#closing !== undefined) return Promise.reject(new EmbeddedError('CLOSED', 'the store was closed'));
    return this.#enqueue(async () => {
      const stopped = members.filter(({ id }) => !this.isRunning(id));
      const opened = [];
      for (const config of stopped) opened.push({ ...config, member: await this.#openMember(config) });
      for (const { member, address } of opened) this.network.attach(member, address);
      for (const { member } of opened) member.start();
      await this.#untilReady();
    });
  }

  stop(config: MemberConfig): Promise<void> {
    return this.#enqueue(() => this.#closeMember(config));
  }

  /** Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#enqueue(async () => {
      try {
        await Promise.all(this.#store.topology.members.map((config) => this.#closeMember(config)));
      } finally {
        await this.#store.close();
      }
      // The last frames are dropped in the next turn. After it nothing is pending.
      await new Promise<void>((resolve) => defer(resolve));
    });
    return this.#closing;
  }

  #enqueue(step: () => Promise<void>): Promise<void> {
    const done = keepAlive(this.#queue.then(step));
    this.#queue = done.catch(() => undefined);
    return done;
  }

  async #openMember(config: MemberConfig): Promise<ClusterNode> {
    await this.#closeMember(config);
    const { id, name } = config;
    const { topology, clocks } = this.#store;
    const timers = new BackgroundTimers();
    const fatal = ({ message }: Error): void => {
      const reason = `${name} has failed: ${message}`;
      this.network.detach(id, reason);
      process.emitWarning(reason, { code: 'KV_NODE_FAILED' });
    };
    const transport = this.network.transportOf(id);
    const ports = { clock: clocks.member, timers, random: systemRandom, transport, log: silentLog, fatal };
    const storage = { memoryBudget: this.#memoryBudget * mebibyte, readsInFlight: threadPool().readsInFlight };
    // An idle store must write nothing, and it has no other machine to turn to.
    const options = { ...quickRestart, storage, diskProbeMs: Number.POSITIVE_INFINITY };
    const given = { topology, nodeId: id, founding: defaultFounding, options };
    const member = await this.#store.openMember(id, (storagePorts, create) =>
      ClusterNode.open({ ...ports, ...storagePorts }, { ...given, create }, strategies),
    );
    this.#open.set(id, { member, timers });
    return member;
  }

  async #closeMember({ id, name }: MemberConfig): Promise<void> {
    const open = this.#open.get(id);
    this.#open.delete(id);
    this.network.detach(id, `${name} is stopped`);
    await open?.member.close().finally(() => open.timers.cancelAll());
  }

  async #untilReady(): Promise<void> {
    const clock = this.#store.clocks.member;
    const deadline = clock.monotonicMs() + startTimeoutMs;
    const isReady = (member: ClusterNode): boolean =>
      member.ready && member.status().members.every(({ id, state }) => state === 'alive' || !this.isRunning(id));
    while (!this.network.members.every(isReady)) {
      if (clock.monotonicMs() > deadline) {
        throw new EmbeddedError('OPEN_FAILED', `the nodes were not ready after ${startTimeoutMs} ms`);
      }
      await new Promise<void>((resolve) => foregroundTimers.set(1, resolve));
    }
  }
}
