/**
 * One run of the scenario `centres` in which whole sites fail. Each site has an application. Once or twice a site is cut
 * off or loses power, and returns. In the end one is lost for good.
 */
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import type { KeyspaceHistory, StoredCopy, Violation } from '../history/history.ts';
import type { FaultEpisode } from '../scenario/fault-plan.ts';
import type { ScenarioOptions } from '../scenario/options.ts';
import type { OperationCounts } from '../scenario/recorder.ts';
import type { SeedSettings } from '../scenario/simulation.ts';
import { World } from '../world/world.ts';
import { Completeness } from './completeness.ts';
import { drawOutages, foundersOf, keyspacesOf, type Outage, outageOptions, type OutageSetup } from './outage-draw.ts';
import type { OutageParts } from './outage-parts.ts';
import { Probes } from './probes.ts';
import { SiteClient } from './site-client.ts';
import { SiteCluster, siteNetwork } from './site-cluster.ts';
import { SiteLoss } from './site-loss.ts';
import { WrittenKeys } from './written-keys.ts';

const checkEveryMs = 700;
const downAfterCrashMs = 3000;
/** After this time the nodes have noticed a change, and clients have returned to their site. */
const noticeMs = 15_000;
/** The longest backlog needs 10 s of the narrowest line. */
const maxCatchUpMs = 90_000;

export class OutageRun {
  readonly world: World;
  readonly setup: OutageSetup;
  readonly options: ScenarioOptions;
  readonly violations: Violation[] = [];
  readonly plan: readonly FaultEpisode[] = [];
  readonly histories: readonly KeyspaceHistory[] = [];
  readonly #parts: OutageParts;
  readonly #probes: Probes;
  readonly #completeness: Completeness;
  readonly #clients: SiteClient[] = [];
  /** The time until which something was wrong with the nodes of each site. */
  readonly #troubledUntil = new Map<string, number>();
  /** False once the cluster may have given writes up. */
  #isChecking = true;
  #caughtUpAt = 0;

  constructor({ seed, bug, onTrace }: SeedSettings) {
    const setup = (this.setup = drawOutages(seed));
    const { line, clockSpreadMs, hintMaxAgeMs, repairIntervalMs } = setup;
    const operationsUnderWay = (): number => this.#total('underWay');
    this.world = new World({ seed, network: siteNetwork, operationsUnderWay, onTrace });
    this.options = outageOptions(seed, setup);
    const { partitions } = this.options.cluster;
    const cluster = new SiteCluster(this.world, {
      ...{ founders: foundersOf(setup), keyspaces: keyspacesOf(setup), line, clockSpreadMs, partitions },
      options: { hintMaxAgeMs, repairIntervalMs, repairTreeLevels: 1, splitBelowCopies: 0 },
      replacements: bug ?? {},
    });
    this.#parts = {
      ...{ world: this.world, setup, cluster, written: new WrittenKeys(), random: this.world.random.fork('outages') },
      isSoundSince: (site, time) => (this.#troubledUntil.get(site) ?? 0) <= time,
      violated: ({ check, message }) => {
        if (this.violations.some((each) => each.check === check)) return;
        this.violations.push({ check, operations: [], message: `${message} (at ${this.world.now.toFixed(0)})` });
      },
    };
    this.#probes = new Probes(this.#parts);
    this.#completeness = new Completeness(this.#parts);
  }

  get recorder(): { readonly counts: OperationCounts } {
    const [operations, succeeded] = [this.#total('begun'), this.#total('succeeded')];
    return { counts: { operations, succeeded, begunDuringFaults: operations, succeededDuringFaults: succeeded } };
  }

  async run(): Promise<StoredCopy[]> {
    const { cluster } = this.#parts;
    const sites = Object.keys(this.setup.replicas);
    await cluster.start();
    await cluster.meet();
    await this.#awaitCaughtUp('the founding');
    for (const site of sites) this.#clients.push(new SiteClient(this.#parts, site, await cluster.connect(site)));
    for (const client of this.#clients) client.begin(sites);
    this.#keepChecking();
    await this.world.run(5000);
    for (const outage of this.setup.outages) await this.#suffer(outage);
    const loss = new SiteLoss(this.#parts, this.#clients);
    const { replacedIn } = this.setup;
    if (replacedIn !== undefined) {
      this.#trouble(sites, Infinity);
      await loss.replaceOneNode(replacedIn);
      await this.#recover('a replacement', sites);
    }
    await this.#completeness.awaitAdvance(this.#caughtUpAt);
    await this.#checkWatchers();
    this.#trouble([this.setup.loss.site], Infinity);
    await loss.destroySite();
    this.#isChecking = false;
    await loss.giveUpSite();
    return [];
  }

  async #suffer(outage: Outage): Promise<void> {
    const { kind, site, forMs, crashAfterMs } = outage;
    const { cluster, random } = this.#parts;
    const endsAt = this.world.now + forMs;
    if (crashAfterMs !== undefined) {
      const victim = random.pick(cluster.nodesIn().filter((node) => cluster.siteOf(node) !== site));
      this.world.scheduler.after(crashAfterMs, () => this.#crashBriefly(victim));
    }
    const end = this.#begin(outage);
    await this.world.run(noticeMs);
    while (this.world.now < endsAt) {
      this.#probes.checkOutage(outage);
      await this.world.run(2000);
    }
    end();
    this.#probes.outageEnded(outage);
    // The crash may still be ahead.
    await this.world.run(Math.max(5000, (crashAfterMs ?? 0) - forMs + 2 * downAfterCrashMs));
    await this.#recover(`the ${kind} of ${site}`, kind === 'cut' ? [] : [site]);
  }

  /** Waits until all sites have caught up and are sound. @param troubled those whose trouble ends with that */
  async #recover(after: string, troubled: readonly string[]): Promise<void> {
    await this.#awaitCaughtUp(after);
    this.#probes.allCaughtUp();
    this.#caughtUpAt = this.world.now;
    for (const site of troubled) this.#troubledUntil.set(site, this.world.now + noticeMs);
    await this.world.run(Math.max(0, ...[...this.#troubledUntil.values()].map((until) => until - this.world.now)));
  }

  /** Returns the function that ends the outage. */
  #begin({ kind, site }: Outage): () => void {
    const { cluster, written } = this.#parts;
    if (kind === 'cut') return cluster.sites.cut(site);
    const victims = cluster.nodesIn(site).slice(kind === 'remnant' ? 1 : 0);
    this.world.faults.fired('outage');
    this.#trouble([site], Infinity);
    for (const node of victims) written.crash(node);
    return () => victims.forEach((node) => node.start());
  }

  /** The clients of any site may be using the node. */
  #crashBriefly(node: SimulatedNode): void {
    this.world.faults.fired('crash');
    this.#trouble(Object.keys(this.setup.servers), this.world.now + downAfterCrashMs + noticeMs);
    this.#parts.written.crash(node);
    this.world.scheduler.after(downAfterCrashMs, () => node.start());
  }

  #trouble(sites: readonly string[], until: number): void {
    for (const site of sites) this.#troubledUntil.set(site, Math.max(until, this.#troubledUntil.get(site) ?? 0));
  }

  #keepChecking(): void {
    if (!this.#isChecking) return;
    const running = this.#parts.cluster
      .nodesIn()
      .flatMap((node) => (node.ready && node.node ? [[node, node.node.status()] as const] : []));
    const statuses = new Map(running);
    this.#probes.check(statuses);
    this.#completeness.check(statuses);
    this.world.scheduler.after(checkEveryMs, () => this.#keepChecking());
  }

  async #awaitCaughtUp(after: string): Promise<void> {
    const { cluster } = this.#parts;
    const hasCaughtUp = ({ node }: SimulatedNode): boolean => {
      const status = node?.status();
      return status?.caughtUp === true && status.dataCentres?.some(({ behind }) => behind) === false;
    };
    await cluster.until(
      `not all sites caught up after ${after}`,
      () => cluster.nodesIn().every(hasCaughtUp),
      maxCatchUpMs,
    );
  }

  /** The writes of far sites must reach the watchers too. */
  async #checkWatchers(): Promise<void> {
    const counts = this.#clients.map(({ site, count }) => ({ site, count }));
    const findLate = () =>
      this.#clients.find((client) => counts.some(({ site, count }) => !client.hasSeen(site, count)));
    await this.world.run(noticeMs, () => findLate() === undefined);
    const late = findLate();
    if (late === undefined) return;
    this.#parts.violated({
      check: 'local-watches',
      message: `the watches in ${late.site} miss writes of another site`,
    });
  }

  #total(field: keyof SiteClient['calls']): number {
    return this.#clients.reduce((sum, { calls }) => sum + calls[field], 0);
  }
}
