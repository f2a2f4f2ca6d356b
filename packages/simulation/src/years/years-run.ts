/**
 * One run of the scenario `years`: servers, keyspaces and tokens come and go, while one application stays. Nothing may be larger in
 * the second half of the run than in the first.
 */
import { Autoscaler } from '@kv/autoscaler';
import { connectWith, type KvClient } from '@kv/client-sdk/core';
import type { ClusterNode } from '@kv/cluster-node';
import { StorageEngine } from '@kv/lsm-storage/core';
import type { AccessEntry, KeyspaceChange } from '@kv/wire';
import { GreetingChecker } from '../cluster/greeting-checker.ts';
import { sdkPorts } from '../cluster/sdk-ports.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { SimulatedNode } from '../cluster/simulated-node.ts';
import type { StoredCopy } from '../history/history.ts';
import { ClusterRun } from '../scenario/cluster-run.ts';
import { limits } from '../scenario/limits.ts';
import type { OperationCounts } from '../scenario/recorder.ts';
import type { SeedSettings } from '../scenario/simulation.ts';
import { awaitWithin } from '../scenario/waits.ts';
import { CachedFile } from '../world/disk/cached-file.ts';
import { DiskCalls } from '../world/disk/disk-calls.ts';
import { SimulatedDisk } from '../world/disk/simulated-disk.ts';
import { Incarnation } from '../world/kernel/incarnation.ts';
import { Scheduler } from '../world/kernel/scheduler.ts';
import { Machine } from '../world/machine.ts';
import { Endpoint } from '../world/network/endpoint.ts';
import { Network } from '../world/network/network.ts';
import { World } from '../world/world.ts';
import { Application } from './application.ts';
import { countEntries } from './count-entries.ts';
import { changesKeptMs, defaultChanges, healAfterMs, leapMs, yearsOptions } from './draw.ts';
import { checkGrowth, type Figures } from './growth.ts';
import { Meter } from './meter.ts';
import { changesPerRound, Turnover } from './turnover.ts';

/** Before a heap snapshot, the nodes get this long to forget the departed ones. */
const restMs = 70_000;

/** The count of entries stops at these classes. Nodes and clients refer to the simulator, whose own maps must not count. */
const simulatorClasses = [
  ...[World, Scheduler, Network, Endpoint, Machine, Incarnation, SimulatedDisk, DiskCalls, CachedFile],
  ...[SimulatedCluster, SimulatedNode, GreetingChecker, Turnover, Application],
];

export class YearsRun extends ClusterRun {
  readonly #turnover: Turnover;
  readonly #roundsPerHalf: number;
  #application: Application | undefined;
  #meter: Meter | undefined;
  #rounds = 0;

  constructor(settings: SeedSettings) {
    super(settings, yearsOptions(settings.seed), {
      operationsUnderWay: () => this.#application?.underWay ?? 0,
      unattended: {
        racks: [],
        hosts: [],
        options: { removeDownAfterMs: healAfterMs, awaitRemovedMs: changesKeptMs, sizeIntervalMs: 10_000 },
        removed: (node, error) => this.#turnover.onRemoved(node, error),
      },
      autoscaler: () => ({
        policy: new Autoscaler({ minMembers: 3, maxMembers: 5 }),
        acts: false,
        decidesDuringMoves: true,
        loop: () => 0,
      }),
    });
    this.#roundsPerHalf = Math.ceil((settings.changes ?? defaultChanges) / changesPerRound / 2);
    this.#turnover = new Turnover(this.world, this.cluster, this.random.fork('turnover'));
    this.world.network.onSend((_from, _to, bytes) => this.#meter?.noteFrame(bytes));
  }

  get recorder(): { readonly counts: OperationCounts } {
    const none = { operations: 0, succeeded: 0, begunDuringFaults: 0, succeededDuringFaults: 0 };
    return { counts: this.#application?.counts ?? none };
  }

  async run(): Promise<StoredCopy[]> {
    const { world, options } = this;
    for (const node of this.cluster.nodes.values()) node.start(true);
    await this.#finish(this.#turnover.settle());
    const machine = world.machine('application');
    machine.start();
    const ports = sdkPorts(world, this.cluster, machine, this.random.fork('sdk'));
    const kv = await this.#finish(connectWith(ports, { nodes: this.cluster.addresses }));
    const application = new Application({
      world,
      kv,
      ...options,
      violated: ({ check, message }) => this.violated(check, message),
    });
    this.#application = application;
    application.beginWatches();
    const first = await this.#half(application, kv);
    this.violations.push(...checkGrowth(first, await this.#half(application, kv)));
    application.stop();
    return [];
  }

  async #half(application: Application, kv: KvClient): Promise<Figures> {
    const { world } = this;
    const meter = new Meter(world.now);
    this.#meter = meter;
    for (let round = 0; round < this.#roundsPerHalf; round += 1) {
      for (const step of this.#nextRound(application)) {
        await this.#finish(application.workDuring(step));
        const newest = [...this.cluster.nodes.values()].at(-1)?.node;
        await this.#finish(Promise.all([newest && application.changeCartAt(newest), this.#lookLikeDashboard()]));
        for (const founder of this.#turnover.founders) meter.noteJournals(founder);
        world.leap(leapMs);
      }
      await this.#finish(application.catchUp());
      for (const node of this.cluster.nodes.values()) meter.noteNode(node);
    }
    await world.run(restMs);
    const { elders, founders } = this.#turnover;
    const engines = founders.slice(0, elders.length).flatMap(({ engine }) => engine ?? []);
    const owners = ['the client', ...elders.map(() => 'a node'), ...engines.map(() => 'an engine')];
    const counted = await countEntries([kv, ...elders, ...engines], [...simulatorClasses, YearsRun, StorageEngine]);
    for (const [index, entries] of counted.entries()) meter.noteEntries(owners[index] ?? '', entries);
    return meter.figures(world.now);
  }

  /** Each round has a temporary keyspace with an access token. Both exist during the round's first join and first leave. */
  #nextRound(application: Application): (() => Promise<void>)[] {
    this.#rounds += 1;
    const [name, turnover] = [`t${this.#rounds}`, this.#turnover];
    const changeKeyspace = (change: KeyspaceChange): Promise<unknown> =>
      turnover.agree(`the keyspace ${name}`, (node, timeoutMs, done) =>
        node.changeKeyspace({ change, timeoutMs }, done),
      );
    const changeToken = (change: Parameters<ClusterNode['access']['change']>[0]): Promise<unknown> =>
      turnover.agree(`the token ${name}`, ({ access }, ...rest) => access.change(change, ...rest));
    const entry: AccessEntry = {
      ...{ id: name, name, sha256: this.random.hex(64), createdMs: 0, admin: false, metrics: false },
      grants: [{ verbs: ['get'], keyspace: name, prefix: '' }],
    };
    const create = async (): Promise<void> => {
      const mode = this.#rounds % 2 === 0 ? 'strong' : 'eventual';
      await changeKeyspace({ kind: 'create', name, settings: { mode, changesKeptMs } });
      await changeToken({ kind: 'create', entry });
      await application.visit(name);
    };
    const drop = async (): Promise<void> => {
      await changeToken({ kind: 'revoke', id: name });
      await changeKeyspace({ kind: 'drop', name });
    };
    const { steps } = turnover;
    return [create, ...steps.slice(0, 2), drop, ...steps.slice(2)];
  }

  /** Asks for the dashboard's reports, because some maps fill only on request. */
  async #lookLikeDashboard(): Promise<void> {
    for (const node of this.#turnover.elders) node.status();
    await Promise.all(this.#turnover.elders.map(({ activity }) => activity.collect(true)));
  }

  #finish<Result>(step: Promise<Result>): Promise<Result> {
    return awaitWithin(this.world, 'a step did not end', limits.moved, step);
  }
}
