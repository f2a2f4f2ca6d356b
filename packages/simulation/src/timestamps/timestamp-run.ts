/**
 * One run of the scenario `timestamps`. The nodes' clocks agree, and no node fails. New clients start under conditions that spoil their
 * reading of the time, and then take turns with a steady client in writing a key.
 */
import { createClientWith, type Keyspace } from '@kv/client-sdk/core';
import { compareVersions, parseVersion } from '@kv/quorum';
import { sdkPorts } from '../cluster/sdk-ports.ts';
import type { StoredCopy } from '../history/history.ts';
import { configOf, type KeyspaceOptions } from '../options/keyspace-options.ts';
import { optionsOf } from '../overload/draw.ts';
import { ClusterRun } from '../scenario/cluster-run.ts';
import { limits } from '../scenario/limits.ts';
import type { ScenarioOptions } from '../scenario/options.ts';
import type { OperationCounts } from '../scenario/recorder.ts';
import type { SeedSettings } from '../scenario/simulation.ts';
import { awaitWithin, runUntil } from '../scenario/waits.ts';
import type { Machine } from '../world/machine.ts';

/**
 * - `busy`: the client's event loop is blocked most of the time while it starts.
 * - `late-answers`: the network delays the answers to its first calls.
 * - `clock-set`: its wall clock is set after its first calls.
 */
const troubles = ['busy', 'late-answers', 'clock-set'] as const;
type Trouble = (typeof troubles)[number];

const rounds = 12;
/** Covers the whole milliseconds of clocks and timestamps, and the jitter of the network. */
const marginMs = 5;

interface Writer {
  readonly machine: Machine;
  readonly keyspace: Keyspace;
  readonly close: () => Promise<void>;
}

export function timestampOptions(seed: number): ScenarioOptions {
  return optionsOf(seed, { nodes: 3 }, 'timestamps');
}

export class TimestampRun extends ClusterRun {
  readonly #create: typeof createClientWith;
  /** The time that a frame needs between a client and a node, beyond the latency of the network. */
  readonly #distanceMs: number;
  #calls = 0;

  constructor(settings: SeedSettings) {
    super(settings, timestampOptions(settings.seed));
    this.#create = settings.bug?.createClient ?? createClientWith;
    this.#distanceMs = this.random.pick([0, 0, 3, 40]);
  }

  /** A call that fails ends the run. */
  get recorder(): { readonly counts: OperationCounts } {
    const calls = this.#calls;
    return { counts: { operations: calls, succeeded: calls, begunDuringFaults: 0, succeededDuringFaults: 0 } };
  }

  async run(): Promise<StoredCopy[]> {
    for (const node of this.nodes) node.start(true);
    await runUntil(this.world, 'the nodes were not ready', limits.ready, () => this.cluster.ready);
    const steady = this.#writer('steady');
    for (let round = 0; round < rounds; round++) {
      const trouble = troubles[round % troubles.length] as Trouble;
      const newcomer = this.#writer(`${trouble}-${round}`);
      await this.#start(newcomer, trouble);
      await this.world.run(this.random.logBetween(200, 5000));
      const turns = this.random.shuffled([steady, newcomer]);
      await this.#takeTurns(`key-${round}`, [...turns, ...turns]);
      await this.#await(newcomer.close());
    }
    return [];
  }

  #writer(name: string): Writer {
    const { world, cluster, random } = this;
    const machine = world.machine(name, { clockAheadMs: random.pick([0, 100, 86_400_000]) * random.between(-1, 1) });
    machine.start();
    world.network.addHost(name);
    for (const node of cluster.addresses) world.network.setDistance(name, node, this.#distanceMs);
    this.#delayAnswers(name, 0);
    const ports = sdkPorts(world, cluster, machine, random.fork(name), () => 2 * this.#distanceMs);
    const kv = this.#create(ports, { nodes: cluster.addresses, timeoutMs: 30_000 });
    const keyspace = kv.keyspace(configOf(this.options.keyspaces[0] as KeyspaceOptions).name);
    return { machine, keyspace, close: () => kv.close() };
  }

  #delayAnswers(client: string, byMs: number): void {
    for (const node of this.cluster.addresses) this.world.network.setDistance(node, client, this.#distanceMs + byMs);
  }

  async #start({ machine, keyspace }: Writer, trouble: Trouble): Promise<void> {
    const { random, world } = this;
    const troubleMs = random.logBetween(20, 400);
    if (trouble === 'late-answers') this.#delayAnswers(machine.name, troubleMs);
    const calmDown = trouble === 'busy' ? this.#keepBusy(machine, troubleMs) : undefined;
    for (let calls = random.integer(1, 4); calls > 0; calls--) {
      // A client that writes over a slow network rightly takes its round trip for the usual one.
      const writes = trouble !== 'late-answers' && random.chance(0.3);
      await this.#await<unknown>(writes ? keyspace.set(machine.name, calls) : keyspace.get(machine.name));
    }
    calmDown?.();
    this.#delayAnswers(machine.name, 0);
    if (trouble !== 'clock-set') return;
    machine.wallClock.jump(random.pick([troubleMs, -troubleMs]));
    world.faults.fired('clock-jump');
  }

  /** Lets the machine run only for an instant after each `blockedMs`, until the returned function is called. */
  #keepBusy({ incarnation }: Machine, blockedMs: number): () => void {
    const { faults, scheduler } = this.world;
    let isBusy = true;
    const block = (): void => {
      if (!isBusy) return;
      incarnation?.pause();
      faults.fired('pause');
      scheduler.after(blockedMs, () => {
        incarnation?.resume();
        scheduler.after(0.01, block);
      });
    };
    block();
    return () => {
      isBusy = false;
      incarnation?.resume();
    };
  }

  /** Each write begins a round trip after the last one has ended, and so must win. */
  async #takeTurns(key: string, writers: readonly Writer[]): Promise<void> {
    const { latencyMs, jitterMs } = this.options.network;
    const gapMs = 2 * (latencyMs + jitterMs + this.#distanceMs) + marginMs;
    let last: { readonly name: string; readonly version: string } | undefined;
    for (const { machine, keyspace } of writers) {
      const { name } = machine;
      const { version } = await this.#await(this.random.chance(0.5) ? keyspace.set(key, name) : keyspace.delete(key));
      if (last !== undefined && compareVersions(parseVersion(version), parseVersion(last.version)) <= 0) {
        const earlier = `${last.version} of ${last.name}, which had ended ${gapMs} ms before it began`;
        this.violated('later-write-wins', `the write ${version} of ${name} lost ${key} against ${earlier}`);
      }
      last = { name, version };
      await this.world.run(gapMs);
    }
  }

  #await<Result>(call: Promise<Result>): Promise<Result> {
    this.#calls += 1;
    return awaitWithin(this.world, 'a call did not end', limits.workload, call);
  }
}
