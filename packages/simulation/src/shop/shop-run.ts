/**
 * One run of the scenario `collections`. Programs of a shop work while the nemesis injects faults. They crash, and some
 * return with more indexes. An operator may restore the database, drop an index, and repair the indexes.
 * After the faults an auditor reads the database, and the workers must finish every job.
 */
import { listenToNodes } from '../cluster/listen-to-nodes.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { KeyspaceHistory, StoredCopy, Violation } from '../history/history.ts';
import { configOf } from '../options/keyspace-options.ts';
import { drawFaultPlan, type FaultEpisode } from '../scenario/fault-plan.ts';
import { limits } from '../scenario/limits.ts';
import { Nemesis } from '../scenario/nemesis.ts';
import { drawCopies, growLater } from '../scenario/one-copy.ts';
import { calmed, type ScenarioOptions } from '../scenario/options.ts';
import type { SeedSettings } from '../scenario/simulation.ts';
import { awaitWithin, runUntil } from '../scenario/waits.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import { World } from '../world/world.ts';
import { copyName, shopName } from './declaration.ts';
import { type Audit, Ledger } from './ledger.ts';
import { Program, type ProgramDependencies } from './program.ts';
import { damageAndRepair, dropIndex, makeCopy, restore } from './upkeep.ts';

const durationMs = 30_000;
const meanLifeMs = 12_000;
/** A job may wait for a lease to end, and then for a sweep. */
const mailedWithinMs = 180_000;

export class ShopRun {
  readonly world: World;
  readonly options: ScenarioOptions;
  readonly recorder: Ledger = new Ledger();
  readonly plan: readonly FaultEpisode[];
  /** The ledger checks this run, so it has no histories of keys. */
  readonly histories: readonly KeyspaceHistory[] = [];
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #nemesis: Nemesis;
  readonly #shared: ProgramDependencies;

  constructor({ scenario, seed, without = new Set(), bug, slowdown, onTrace }: SeedSettings) {
    const random = new SeededRandom(`${seed}/scenario`);
    const drawn = drawCopies(random, scenario, bug);
    const restores = random.fork('restores').chance(0.35);
    const names = restores ? [shopName, copyName] : [shopName];
    const keyspaces = drawn.keyspaces.flatMap((keyspace) =>
      names.map((name, at) => ({ ...keyspace, id: keyspace.id + at, name })),
    );
    // A change of the catalog and a worker's watches need more memory than the smallest request budgets allow. With
    // tiny memtables, the storage engine would take most of the run's time.
    const ample = { ...calmed(drawn).cluster, memtableBytes: 256 * 1024 };
    const options = { ...drawn, keyspaces, cluster: ample, leaps: [] };
    const ledger = this.recorder;
    const world = new World({ seed, network: options.network, operationsUnderWay: () => ledger.underWay, onTrace });
    const cluster = new SimulatedCluster(world, {
      options: options.cluster,
      keyspaces: keyspaces.map(configOf),
      disk: options.disk,
      clockSpreadMs: options.clockSpreadMs,
      slowdown,
      replacements: bug ?? {},
      random: random.fork('cluster'),
      failed: (message) => ledger.note({ check: 'node-failed', message }),
    });
    const nemesis = new Nemesis(world, cluster.nodes, ledger);
    const machines = { nodes: [...cluster.nodes.keys()], clients: [], casualty: undefined };
    this.plan = drawFaultPlan(random.fork('faults'), {
      ...machines,
      hasRounds: true,
      durationMs,
      without: new Set([...without, 'set-back']),
    });
    this.world = world;
    this.options = options;
    this.#random = random;
    this.#cluster = cluster;
    this.#nemesis = nemesis;
    this.#shared = { world, cluster, ledger, unsettled: new Map(), isFaultActive: () => nemesis.active, restores };
  }

  get violations(): readonly Violation[] {
    return this.recorder.violations;
  }

  async run(): Promise<StoredCopy[]> {
    const { world, recorder: ledger } = this;
    const [cluster, nemesis] = [this.#cluster, this.#nemesis];
    const ignore = (): void => undefined;
    listenToNodes(world, cluster, {
      ...{ claimed: ignore, reported: ignore, promised: ignore, purgeable: ignore, stamped: ignore, answered: ignore },
      sent: (from, to, frame) => nemesis.heard(from, to, frame),
    });
    for (const node of cluster.nodes.values()) node.start(true);
    await runUntil(world, 'the nodes were not ready', limits.ready, () => cluster.ready);
    const founder = this.#program('founder');
    await this.#await('the database was not created', founder.open(false));
    if (this.#shared.restores) await this.#await('the copy was not made', makeCopy(founder));

    const until = world.now + durationMs;
    const upgradeAt = world.now + this.#random.fork('upgrade').between(0.1, 0.6) * durationMs;
    nemesis.begin(this.plan);
    growLater(this.#shared, shopName, this.options.cluster.oneCopy, durationMs);
    // The first program is never upgraded, and never crashes.
    this.#serve(this.#program('program-0'), false, until);
    for (const name of ['program-1', 'program-2']) this.#restart(name, 1, upgradeAt, until);
    const upkeep = this.#keepUp(upgradeAt - world.now);
    await world.run(durationMs);
    nemesis.heal();
    await this.#await('the restore or the repair did not end', upkeep);
    await runUntil(world, 'operations did not end', limits.workload, () => cluster.ready && ledger.underWay === 0);

    const audit = await this.#await('the database could not be read', this.#audit());
    ledger.check(audit);
    const unmailed = (): string | undefined => ledger.unmailed(audit);
    await world.run(mailedWithinMs, () => unmailed() === undefined);
    if (unmailed() !== undefined) ledger.note({ check: 'jobs-run', message: `the job of ${unmailed()} did not run` });
    return [];
  }

  /** The operator's work begins after the programs are upgraded, so a restore removes indexes that running programs use. */
  async #keepUp(upgradeInMs: number): Promise<void> {
    const { world, recorder: ledger } = this;
    const random = this.#random.fork('upkeep');
    const repairs = random.chance(0.5);
    await new Promise<void>((begin) => void world.scheduler.after(upgradeInMs + random.between(1000, 6000), begin));
    const operator = this.#program('operator');
    try {
      if (this.#shared.restores) await restore(operator);
      if (this.#random.fork('drop').chance(0.4)) await dropIndex(operator);
      if (repairs) await damageAndRepair(operator, ledger, random);
    } catch (error) {
      ledger.note({ check: 'shop-calls', message: `the operator got ${String(error)}` });
    }
  }

  /** Each restart of a program gets a new machine, so that it receives no answers that were meant for the earlier process. */
  #restart(name: string, life: number, upgradeAt: number, until: number): void {
    const { world } = this;
    const program = this.#program(`${name}.${life}`);
    this.#serve(program, world.now >= upgradeAt, until);
    const drawnMs = this.#random.fork(`life/${name}.${life}`).exponential(meanLifeMs);
    const lifeMs = world.now < upgradeAt ? Math.min(drawnMs, upgradeAt - world.now + 1) : drawnMs;
    if (world.now + lifeMs >= until) return;
    world.scheduler.after(lifeMs, () => {
      program.crash();
      this.#restart(name, life + 1, upgradeAt, until);
    });
  }

  #serve(program: Program, isNew: boolean, until: number): void {
    program
      .serve(isNew, until)
      .catch((error: unknown) => this.recorder.note({ check: 'shop-calls', message: String(error) }));
  }

  async #audit(): Promise<Audit> {
    const auditor = this.#program('auditor');
    const { db } = await auditor.open(true);
    return await auditor.insist(async () => ({
      problems: await db.verify(),
      users: (await db.users.page()).items,
      orders: (await db.orders.page({ limit: 1000 })).items,
      stock: await db.stock.get('tea'),
    }));
  }

  #program(name: string): Program {
    return new Program(this.#shared, name, this.#random.fork(name));
  }

  #await<Result>(otherwise: string, promise: Promise<Result>): Promise<Result> {
    return awaitWithin(this.world, otherwise, limits.finalReads, promise);
  }
}
