/**
 * The watchers of a run. Each keyspace has one that watches its keys one by one, and one that follows a prefix. They watch the keys of the
 * ordinary workload, and write nothing.
 */
import { equalPartitionOf, tokenOf } from '@kv/hash-ring';
import { majority } from '@kv/quorum';
import { type Changes, type FeedOptions, Subscription, type WatchReply } from '@kv/wire';
import { decodeChangesCursor } from '@kv/wire/internal';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { KeyspaceHistory, Violation } from '../history/history.ts';
import { keysOf, type KeyspaceOptions, taggedPrefixOf } from '../options/keyspace-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import { runBatchJob } from './batch-job.ts';
import { checkWatch } from './check-watch.ts';
import { hasPassed, type JournalEnds } from './passed-ends.ts';
import { PollClient } from './poll-client.ts';
import { type JournalledWrite, stateStep, type WatchRecord } from './watch-record.ts';
import type { WatchWitness } from './watch-witness.ts';

export interface WatchersDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
  readonly witness: WatchWitness;
  readonly hasSilentMember: boolean;
  /**
   * If true, a watcher of a prefix may watch only a segment, or start without a listing. It then sees less, which slows
   * the search for a planted bug.
   */
  readonly mayNarrow: boolean;
  /** True if each watcher of a prefix starts without a listing. */
  readonly startsNow: boolean;
}

/** The ends of all journals at some moment. A watcher whose cursor has passed these ends must know all earlier writes. */
interface Audit {
  readonly since: number;
  readonly ends: JournalEnds;
  /**
   * True if the audit lacks the journal ends of a minority of the nodes. The audit then proves nothing about writes
   * that began before the watcher's listing ended.
   */
  readonly isPartial: boolean;
}

const waitMs = 1000;
const start = { type: 'changes', watcher: 0, received: 0, expired: [], waitMs } as const;
/** The time after the faults within which all watchers must have caught up. */
const catchUpMs = 15_000;

export class Watchers {
  readonly #dependencies: WatchersDependencies;
  readonly #keyspaces: readonly KeyspaceOptions[];
  readonly #records: WatchRecord[] = [];
  /** For each watcher of a prefix: its first poll, with its cursor after the first listing once it has one. */
  readonly #feeds = new Map<WatchRecord, Changes>();
  readonly #violations: Violation[] = [];
  /** In the phase `calm`, watchers no longer pause or restart. */
  #phase: 'faults' | 'calm' | 'over' = 'faults';

  constructor(dependencies: WatchersDependencies, keyspaces: readonly KeyspaceOptions[]) {
    this.#dependencies = dependencies;
    this.#keyspaces = keyspaces;
  }

  begin(): void {
    const { hasSilentMember, random, witness } = this.#dependencies;
    if (hasSilentMember) witness.silent = random.fork('silent').pick(this.#members);
    for (const keyspace of this.#keyspaces) {
      this.#watchKeys(...this.#watcher(`key-watcher-${keyspace.id}`, keyspace, ''));
      const prefix = taggedPrefixOf(keyspace) ?? random.fork(keyspace.name).pick(['', '', `${keyspace.name}-1`]);
      const options = this.#drawOptions(random.fork(`options/${keyspace.name}`));
      const watcher = this.#watcher(`prefix-watcher-${keyspace.id}`, keyspace, prefix, options);
      void this.#followPrefix(...watcher, prefix, keyspace, options);
    }
  }

  /**
   * Call it when the faults and the writes are over. Lets the watchers catch up, and stops them.
   * @param hasLostCopy true if an owner may be missing for good
   */
  async finish(hasLostCopy: boolean): Promise<void> {
    const { cluster, witness, world } = this.#dependencies;
    const since = world.now;
    const byMs = Math.min(...Array.from(cluster.allNodes.values(), ({ machine }) => machine.wallClock.wallMs()));
    witness.silent = undefined;
    this.#phase = 'calm';
    const journalled = new Map<WatchRecord, JournalledWrite[]>();
    for (const [record, poll] of this.#feeds) {
      void this.#runJobs(record, poll);
      if (poll.options?.startsNow === true) void this.#journalled(record).then((all) => journalled.set(record, all));
    }
    await world.run(catchUpMs);
    this.#phase = 'over';
    for (const record of this.#records) {
      const { keyspaceId, steps } = record;
      const hasMajority = !hasLostCopy || this.#keyspaces.some(({ id, replicas }) => id === keyspaceId && replicas > 2);
      if (!hasMajority) continue;
      const at = world.now;
      const entries = journalled.get(record) ?? [];
      steps.push({ type: 'caught-up', at, since }, { type: 'expired', at, byMs }, { type: 'journalled', at, entries });
    }
  }

  check(histories: readonly KeyspaceHistory[]): Violation[] {
    const missed = histories.flatMap((history) =>
      this.#records
        .filter(({ keyspaceId }) => keyspaceId === history.keyspace.id)
        .flatMap((record) => checkWatch(record, history)),
    );
    return [...missed, ...this.#violations, ...this.#dependencies.witness.violations];
  }

  /** Runs one job that begins with the listing, and one that begins at the watcher's first cursor. */
  async #runJobs({ id, keyspaceId }: WatchRecord, poll: Changes): Promise<void> {
    const name = `job-of-${id}`;
    const client = new PollClient({
      ...this.#dependencies,
      random: this.#dependencies.random.fork(name),
      name,
      keyspaceId,
    });
    const { cursor: _, ...anew } = poll;
    for (const first of [anew, poll]) {
      const violation = await runBatchJob(client, { ...first, waitMs: 800 });
      if (violation !== undefined) return void this.#violations.push(violation);
    }
  }

  async #journalled({ keyspaceId }: WatchRecord): Promise<JournalledWrite[]> {
    const { cluster, witness } = this.#dependencies;
    const running = [...cluster.nodes.values()].filter(({ ready }) => ready);
    return (await Promise.all(running.map(({ config }) => witness.journalled(config.nodeId, keyspaceId)))).flat();
  }

  #drawOptions(random: SeededRandom): FeedOptions {
    if (!this.#dependencies.mayNarrow) return { startsNow: this.#dependencies.startsNow, values: true };
    const count = random.pick([0, 0, 2, 3]);
    const segment = count > 0 && { segment: { index: random.integer(0, count - 1), count } };
    return { ...segment, startsNow: random.chance(0.3), values: true };
  }

  #watcher(name: string, keyspace: KeyspaceOptions, prefix: string, options?: FeedOptions): [PollClient, WatchRecord] {
    const random = this.#dependencies.random.fork(name);
    const { index = 0, count = 1 } = options?.segment ?? {};
    const keys = keysOf(keyspace).filter(
      (key) => key.startsWith(prefix) && equalPartitionOf(tokenOf(key), count) === index,
    );
    const record = { id: name, keyspaceId: keyspace.id, isFeed: options !== undefined, keys, steps: [] };
    this.#records.push(record);
    return [new PollClient({ ...this.#dependencies, random, name, keyspaceId: keyspace.id }), record];
  }

  /** Never resolves once the watchers have stopped. */
  async #mayBeAway(client: PollClient): Promise<void> {
    const { random } = client.config;
    if (this.#phase === 'faults' && random.chance(0.05)) await client.pause(random.logBetween(100, 8000));
    if (this.#phase === 'over') await new Promise(() => undefined);
  }

  #watchKeys(client: PollClient, { keys, steps }: WatchRecord): void {
    const { world } = this.#dependencies;
    const subscription = new Subscription<WatchReply>({
      waitMs,
      ask: async (poll) => {
        await this.#mayBeAway(client);
        return (await client.ask({ type: 'watch', ...poll }, 'watch-reply')) ?? Promise.reject(new Error('no answer'));
      },
      answered: ({ states }) => steps.push(...states.map((state) => stateStep(state, world.now))),
      failed: (_, resume) => resume(),
    });
    for (const key of keys) subscription.add(key, new TextEncoder().encode(key));
  }

  async #followPrefix(
    client: PollClient,
    record: WatchRecord,
    prefix: string,
    keyspace: KeyspaceOptions,
    options: FeedOptions,
  ): Promise<void> {
    const { world, random } = client.config;
    const { steps } = record;
    const leavesAt = world.now + (keyspace.watcherLeavesMs ?? Infinity);
    const first = { ...start, prefix: new TextEncoder().encode(prefix), wantsUnreadable: false, options };
    this.#feeds.set(record, first);
    const gaps = (): number => this.#dependencies.witness.gaps.get(keyspace.id) ?? 0;
    let gapsAtStart = 0;
    let next: Partial<{ cursor: Uint8Array; watcher: number; received: number }> = {};
    let audit: Audit | undefined;
    let syncedAt = 0;
    const endAudit = (at: number): void => {
      if (!audit || !next.cursor || !hasPassed(decodeChangesCursor(next.cursor), audit.ends)) return;
      steps.push({ type: 'caught-up', at, since: audit.since, ...(audit.isPartial && { from: syncedAt }) });
      audit = undefined;
    };
    for (;;) {
      while (this.#phase === 'faults' && world.now > leavesAt) await client.pause(waitMs);
      await this.#mayBeAway(client);
      if (this.#phase === 'faults' && random.chance(0.03)) {
        next = {};
        steps.push({ type: 'reset', at: world.now });
      }
      if (audit === undefined || random.chance(0.05)) {
        audit = await this.#audit(client, keyspace);
        endAudit(world.now);
      }
      const reply = await client.ask({ ...first, ...next }, 'changes-reply');
      if (reply?.cursor === undefined) continue;
      const at = world.now;
      next = { cursor: reply.cursor.slice(), watcher: reply.watcher, received: reply.sent };
      steps.push(...reply.states.map((state) => stateStep(state, at)));
      if (reply.event === 'reset') {
        const hasCause = gaps() > gapsAtStart || decodeChangesCursor(reply.cursor).lastFormer !== undefined;
        steps.push({ type: !hasCause ? 'needless-reset' : options.startsNow ? 'skipped' : 'reset', at });
        gapsAtStart = gaps();
      }
      const isSynced = reply.event === 'synced' || (options.startsNow && reply.event === 'reset');
      if (reply.event === 'synced' && options.startsNow) steps.push({ type: 'started-now', at });
      if (isSynced && syncedAt === 0) this.#feeds.set(record, { ...first, cursor: reply.cursor.slice() });
      if (isSynced) syncedAt = at;
      // Pause, as an application does that needs time to process a listing.
      if (isSynced) await client.pause(random.logBetween(10, 2000));
      endAudit(at);
    }
  }

  /** Starts a watcher of all keys. The watcher's node then asks all nodes for the ends of their journals. */
  async #audit(client: PollClient, { id }: KeyspaceOptions): Promise<Audit | undefined> {
    const { cluster, witness, world } = this.#dependencies;
    const [since, members, firstAsk] = [world.now, this.#members, witness.asks];
    const epoch = Math.max(...Array.from(cluster.nodes.values(), ({ node }) => node?.topology.epoch ?? 0));
    const { cursor } = (await client.ask({ ...start, prefix: new Uint8Array(0) }, 'changes-reply')) ?? {};
    const byMember = witness.endsSince(id, firstAsk);
    const missing = members.filter((member) => !byMember.has(member)).length;
    if (cursor === undefined || missing > this.#mayBeMissing) return undefined;
    const { epoch: known, lastFormer } = decodeChangesCursor(cursor);
    const ends = { byMember, epoch: Math.max(epoch, known), lastFormer };
    return { since, ends, isPartial: missing > 0 };
  }

  /** The number of journals that an audit may lack. Unless replicas move, each strong write is in the journals of a majority. */
  get #mayBeMissing(): number {
    return this.#dependencies.hasSilentMember
      ? Math.min(...this.#keyspaces.map(({ replicas }) => majority(replicas))) - 1
      : 0;
  }

  /** The ids of all members that some node knows of. */
  get #members(): string[] {
    const nodes = [...this.#dependencies.cluster.nodes.values()];
    const known = nodes.flatMap(
      ({ node, config }) => node?.topology.state.members.map(({ id }) => id) ?? [config.nodeId],
    );
    return [...new Set(known)];
  }
}
