/** Destroys a node or a site, does what an operator would do, and checks that no write is lost without consent. */
import { type ClusterNode, RequestError } from '@kv/cluster-node';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { limits } from '../scenario/limits.ts';
import { virtualTimeOf } from './completeness.ts';
import type { OutageParts } from './outage-parts.ts';
import type { SiteClient } from './site-client.ts';
import { describeWrites, type Written } from './written-keys.ts';

type MemberChange = Parameters<ClusterNode['changeMembers']>[0];

/** The refusal MEMBER_ALIVE lasts up to a minute after a loss. */
const retries = { count: 20, afterMs: 5000 };
const moment = /\d{4}-\d\d-\d\dT[\d:.]+Z/;

export class SiteLoss {
  readonly #parts: OutageParts;
  readonly #clients: readonly SiteClient[];
  /** The nodes of the lost site that are still members. */
  #lost: SimulatedNode[] = [];

  constructor(parts: OutageParts, clients: readonly SiteClient[]) {
    this.#parts = parts;
    this.#clients = clients;
  }

  /** The site must have more than one replica. */
  async replaceOneNode(site: string): Promise<void> {
    const { cluster, random, violated } = this.#parts;
    const victim = random.pick(cluster.nodesIn(site));
    await this.#destroy([victim]);
    const refusal = await this.#repeat(() => this.#replace(victim));
    if (refusal === undefined) return cluster.settle();
    violated({ check: 'one-node-needs-no-consent', message: refusal.message });
  }

  async destroySite(): Promise<void> {
    const { cluster, setup, world } = this.#parts;
    const { site, cutForMs } = setup.loss;
    const endCut = cluster.sites.cut(site);
    await world.run(cutForMs);
    for (const client of this.#clients) if (client.site === site) client.stop();
    this.#lost = cluster.nodesIn(site);
    await this.#destroy(this.#lost);
    // New servers may stand there.
    endCut();
  }

  async giveUpSite(): Promise<void> {
    const { cluster, setup, world } = this.#parts;
    const giveUp = { kind: 'remove-centres', dataCentres: [setup.loss.site] } as const;
    for (const client of this.#clients) client.giveUp(setup.loss.site);
    const refusal = await this.#tryWithoutConsent(giveUp);
    if (refusal !== undefined) this.#checkRefusal(refusal);
    const mayBeLost = new Set(refusal === undefined ? [] : this.#onlyInLostSite());
    const again = await this.#repeat(() => this.#change({ ...giveUp, acceptDataLoss: refusal !== undefined }));
    if (again !== undefined) throw again;
    await cluster.settle();
    for (const client of this.#clients) client.stop();
    await world.run(5000);
    await this.#checkSurvivors(mayBeLost);
  }

  /** Goes on until the cluster asks for consent, and returns that refusal. */
  async #tryWithoutConsent(giveUp: MemberChange): Promise<RequestError | undefined> {
    const { cluster, setup, violated } = this.#parts;
    const { command } = setup.loss;
    const { voters } = cluster.serving().topology.state;
    const votersLeft = voters.filter((id) => this.#lost.every(({ config }) => config.nodeId !== id));
    const lost = this.#lost.map(({ machine }) => machine.name);
    const oneByOne = this.#lost.map((node) => ({
      nodes: [node],
      ask: () =>
        command === 'replace' ? this.#replace(node) : this.#change({ kind: 'remove', name: node.machine.name }),
    }));
    const recovery = [{ nodes: this.#lost, ask: () => this.#change({ kind: 'recover', lost }) }];
    const steps = command === 'give-up' ? [] : 2 * votersLeft.length > voters.length ? oneByOne : recovery;
    for (const { nodes, ask } of [...steps, { nodes: this.#lost, ask: () => this.#change(giveUp) }]) {
      const refusal = await this.#repeat(ask);
      // A refusal for a single node may concern only some of the writes.
      if (refusal !== undefined && nodes === this.#lost && refusal.code === 'DATA_LOSS') return refusal;
      if (refusal !== undefined) continue;
      this.#lost = this.#lost.filter((node) => !nodes.includes(node));
      const gone = this.#findLost(this.#lost);
      if (gone.length > 0)
        violated({ check: 'loss-needs-consent', message: `${command} gave up ${describeWrites(gone)}` });
    }
    return undefined;
  }

  /** The refusal must name the keyspaces that lose writes, and a moment before these writes. */
  #checkRefusal({ message }: RequestError): void {
    const { violated } = this.#parts;
    const lost = this.#onlyInLostSite();
    const unnamed = lost.find(({ keyspace }) => !new RegExp(` ${keyspace}[,;. ]`).test(message));
    if (unnamed) violated({ check: 'loss-needs-consent', message: `this leaves out ${unnamed.keyspace}: ${message}` });
    const [stated] = moment.exec(message) ?? [];
    if (stated === undefined)
      return violated({ check: 'moment-advances', message: `this names no moment: ${message}` });
    // oxlint-disable-next-line no-restricted-globals -- it only parses a given time
    const until = virtualTimeOf(Date.parse(stated), this.#parts);
    const earlier = lost.filter(({ acknowledgedAt }) => acknowledgedAt < until);
    if (earlier.length > 0)
      violated({ check: 'moment-holds', message: `${describeWrites(earlier)}, are lost: ${message}` });
  }

  /** Every site that is left must find all other writes. */
  async #checkSurvivors(mayBeLost: ReadonlySet<Written>): Promise<void> {
    const { cluster, setup, violated, world, written } = this.#parts;
    const kept = written.all.filter((write) => !mayBeLost.has(write));
    const findMissed = () =>
      cluster.nodesIn().flatMap((node) => written.missedBy(node, cluster.serving().topology, kept));
    const limit = world.now + 2 * setup.repairIntervalMs + limits.healed;
    while (findMissed().length > 0 && world.now < limit) await world.run(5000);
    // A sample is enough for the path of a read.
    const readers = this.#clients.filter(({ site }) => site !== setup.loss.site);
    const reads = Promise.all(readers.map((client) => client.findAbsent(kept.filter((_, index) => index % 20 === 0))));
    const absent = [...findMissed(), ...(await cluster.finish('the keys were not read', reads)).flat()];
    if (absent.length > 0)
      violated({ check: 'no-lost-write', message: `the sites that are left lack ${describeWrites(absent)}` });
  }

  #onlyInLostSite(): Written[] {
    return this.#findLost([]);
  }

  /** The writes that neither a running node nor one of these dead ones holds. */
  #findLost(dead: readonly SimulatedNode[]): Written[] {
    const { cluster, written } = this.#parts;
    const holders = [...cluster.nodesIn(), ...dead];
    return written.all.filter((write) => !holders.some((node) => written.isHeld(write, node)));
  }

  async #destroy(nodes: readonly SimulatedNode[]): Promise<void> {
    const { cluster, world, written } = this.#parts;
    for (const node of nodes) {
      world.faults.fired('death');
      written.crash(node);
      node.leaveOut();
    }
    const seesThemDown = ({ node }: SimulatedNode): boolean =>
      nodes.every(({ config }) => node?.members.find(({ id }) => id === config.nodeId)?.state === 'down');
    await cluster.until(
      'the lost nodes were not declared down',
      () => cluster.nodesIn().every(seesThemDown),
      limits.healed,
    );
  }

  /** Asks again while the cluster is not sure that the nodes are down. */
  async #repeat(ask: () => Promise<RequestError | undefined>): Promise<RequestError | undefined> {
    for (let tries = 1; ; tries += 1) {
      const refusal = await ask();
      if (refusal?.code !== 'MEMBER_ALIVE' || tries === retries.count) return refusal;
      await this.#parts.world.run(retries.afterMs);
    }
  }

  /** Resolves to the refusal, if there is one. */
  async #change(change: MemberChange): Promise<RequestError | undefined> {
    const { cluster } = this.#parts;
    const result = await cluster.change((done) => cluster.serving().changeMembers(change, limits.ready, done));
    if (result.outcome === 'refused') return result.error;
    if (result.outcome === 'changed') return undefined;
    throw new Error(`the change ${change.kind} ended as ${result.outcome}`);
  }

  async #replace(lost: SimulatedNode): Promise<RequestError | undefined> {
    const { cluster } = this.#parts;
    try {
      await cluster.join({ site: cluster.siteOf(lost) }, lost.machine.name);
      return undefined;
    } catch (error) {
      if (error instanceof Error && error.cause instanceof RequestError) return error.cause;
      throw error;
    }
  }
}
