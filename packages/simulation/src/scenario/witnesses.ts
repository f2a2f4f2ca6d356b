/**
 * Feeds the nodes' frames to the checkers of invariants. The invariants must hold at every moment of a run, whatever the clients see.
 */
import { clockSampleKeptMs, sealedBallot } from '@kv/cluster-node/internal';
import { compareVersions, sameVersion, type Stamp, type Version } from '@kv/quorum';
import type { Frame, Message } from '@kv/wire';
import { AbsentNeedsAnOwner } from '../checkers/absent-needs-an-owner.ts';
import { AcceptorMemory } from '../checkers/acceptor-memory.ts';
import { ClockHears } from '../checkers/clock-hears.ts';
import { GivenUpVersions } from '../checkers/given-up-versions.ts';
import { HintMemory } from '../checkers/hint-memory.ts';
import { type Keeper, KeptHints } from '../checkers/kept-hints.ts';
import { OneTopology } from '../checkers/one-topology.ts';
import { OneValue } from '../checkers/one-value.ts';
import { type ReplicaClaim, ReplicaMemory } from '../checkers/replica-memory.ts';
import { ServersApart } from '../checkers/servers-apart.ts';
import { Succession } from '../checkers/succession.ts';
import { WatermarkMemory } from '../checkers/watermark-memory.ts';
import { listenToNodes } from '../cluster/listen-to-nodes.ts';
import { isPartOf, nameOfRange } from '../history/range-names.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { textOf } from '../history/fingerprint.ts';
import type { KeyspaceHistory, Violation } from '../history/history.ts';
import { type PurgeOptions, purgesTombstones } from '../options/purge-options.ts';
import type { World } from '../world/world.ts';

export interface WitnessesDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly purge: PurgeOptions;
  /** The keys of strong keyspaces. */
  readonly strongKeys: readonly string[];
  /** True if members join and leave. */
  readonly copiesMove: boolean;
}

type AboutEpoch = Extract<Message, { readonly type: 'topology-reply' | 'topology-adopt' | 'topology' }>;

/** Called when a node sends a frame to another one. */
export type FrameListener = (from: string, to: string, frame: Frame) => void;

export class Witnesses {
  readonly topologies: OneTopology = new OneTopology();
  readonly #serversApart = new ServersApart();
  readonly #dependencies: WitnessesDependencies;
  readonly #succession = new Succession();
  /** For each key, the versions that are tombstones or have a time to live. */
  readonly #purgeable = new Map<string, Version[]>();
  readonly #replicas = new ReplicaMemory((key, version) => this.#mayBePurged(key, version));
  readonly #acceptors = new AcceptorMemory();
  readonly #oneValue = new OneValue();
  readonly #watermarks = new WatermarkMemory();
  readonly #clockHears = new ClockHears();
  readonly #givenUp = new GivenUpVersions();
  readonly #absences = new AbsentNeedsAnOwner();
  readonly #listeners: FrameListener[] = [];
  readonly #hints = new HintMemory();
  readonly #keptHints = new KeptHints(
    (address) => this.#keeperAt(address),
    (id) => this.#dependencies.cluster.addressOf.get(id) ?? id,
  );
  /** The range, the key or the epoch that each request was about. */
  readonly #asked = new Map<string, string>();

  constructor(dependencies: WitnessesDependencies) {
    this.#dependencies = dependencies;
  }

  get violations(): readonly Violation[] {
    const memories = [this.#replicas, this.#acceptors, this.#watermarks, this.#hints, this.#keptHints];
    const all = [
      ...memories,
      this.#oneValue,
      this.#succession,
      this.#clockHears,
      this.#givenUp,
      this.#absences,
      this.topologies,
      this.#serversApart,
    ];
    return all.flatMap(({ violations }) => violations);
  }

  begin(): void {
    const { world, cluster, copiesMove } = this.#dependencies;
    listenToNodes(world, cluster, {
      claimed: (claim, askedAt, keyspaceId) => this.#claimed(claim, askedAt, keyspaceId),
      reported: (claim, askedAt) => this.#reported(claim, askedAt),
      promised: (claim) => {
        const { acceptor, key } = claim;
        if (!copiesMove) return this.#acceptors.claim(claim);
        const range = cluster.rangeOf(key);
        const isLate = this.#succession.hasGiven(acceptor, range);
        this.#acceptors.claim({ ...claim, copy: this.#succession.copyOf(acceptor, range), isLate });
      },
      purgeable: (key, version) => this.#notePurgeable(key, version),
      stamped: (versions) => this.#clockHears.hear(versions),
      answered: (node, answer) => this.#absences.hear(node, answer, world.now),
      sent: (from, to, frame) => {
        this.#oneValue.hear(from, frame.message, world.now);
        // During a rebalance, hints for a former owner go to the current owners. The check `kept-hints` cannot track that.
        if (copiesMove) this.#hearMoves(from, to, frame);
        else this.#keptHints.hear(from, to, frame, world.now);
        for (const listener of this.#listeners) listener(from, to, frame);
      },
    });
  }

  onSent(listener: FrameListener): void {
    this.#listeners.push(listener);
  }

  /** Call this after the faults have ended and every key was read from all its owners. */
  settled(histories: readonly KeyspaceHistory[]): void {
    const isGone = (key: string): boolean => this.#purgeable.has(key);
    for (const { reads } of histories) this.#hints.settled(reads, isGone);
    this.#givenUp.settled(histories.flatMap(({ writes }) => writes));
  }

  #claimed(claim: ReplicaClaim, askedAt: number, keyspaceId: number): void {
    const { replica, key } = claim;
    const { cluster, copiesMove } = this.#dependencies;
    this.#givenUp.claim(claim);
    // A corrupted replica is restored from all other owners, and a stale owner may be the first. The replica serves no
    // request until it has the data of all owners.
    if (claim.isRepair === true && this.#nodeAt(replica)?.machine.disk.rot.happened === true)
      return this.#reported(claim, askedAt);
    if (!copiesMove) return this.#replicas.claim(claim);
    const range = cluster.rangeOf(key, keyspaceId);
    const ofCopy = { ...claim, copy: this.#succession.copyOf(replica, range) };
    this.#succession.answers(replica, range, askedAt);
    if (this.#succession.hasGiven(replica, range)) this.#replicas.reported(ofCopy);
    else this.#replicas.claim(ofCopy);
  }

  /** Ignores a write that began before the node received its replica, because that write went to another replica. */
  #reported(claim: ReplicaClaim, askedAt: number): void {
    const { replica, key } = claim;
    const { cluster, copiesMove } = this.#dependencies;
    if (!copiesMove) return this.#replicas.reported(claim);
    const range = cluster.rangeOf(key);
    const incoming = this.#succession.incomingCopyOf(replica, range);
    if (incoming !== undefined && incoming.at > askedAt) return;
    this.#replicas.reported({ ...claim, copy: this.#succession.copyOf(replica, range) });
  }

  #hearMoves(from: string, to: string, { header, message }: Frame): void {
    const at = this.#dependencies.world.now;
    const ask = (what: string): void => void this.#asked.set(`${from}>${to} ${header.operationId}`, what);
    const asked = this.#asked.get(`${to}>${from} ${header.operationId}`) ?? '';
    const range = 'partition' in message ? this.#rangeAt(from, header.keyspaceId, message.partition) : asked;
    switch (message.type) {
      case 'copy-range':
      case 'hand-over': {
        const { since, partition } = message;
        const incoming = { member: from, range, since, at };
        const { step } = this.#nodeAt(from)?.node?.topology.moveOf({ partition, keyspaceId: header.keyspaceId }) ?? {};
        // Only the sender of a move gives its replica up. Owners that supply data for a lost replica keep theirs, and
        // so do owners that take records from a dropped replica.
        const givesUp = step?.from === this.#idOf(to);
        if (step?.kind !== 'drop') this.#succession.takes({ ...incoming, from: givesUp ? to : undefined });
        if (!givesUp || message.type === 'copy-range') return;
        ask(range);
        return this.#succession.relieves(to, range);
      }
      case 'handed-over':
        if (asked !== '' && this.#succession.gave(from, range, at)) this.#handedOver(from, range, message);
        return;
      case 'tree-compare':
        ask(range);
        // Skip the watermark that a receiver reports to its sender, because the receiver has not taken over the
        // sender's watermark yet.
        if (this.#succession.incomingCopyOf(from, range)?.from === to) return;
        return this.#toldWatermark(from, range, message.watermark);
      case 'tree-compare-reply':
        return this.#toldWatermark(from, range, message.watermark);
      case 'hint-write':
        return ask(textOf(message.key));
      case 'replica-write-reply':
        if (asked !== '') this.#hints.kept({ keeper: from, key: asked, version: message.version, at });
        return;
      case 'topology-accept':
        return ask(String(message.topology.epoch));
      case 'topology-reply':
      case 'topology-adopt':
      case 'topology':
        return this.#hearOfEpoch(this.#idOf(from), message, Number(asked));
      default:
        return;
    }
  }

  /** From now on the receiver must refuse everything that the sender would have refused. */
  #handedOver(member: string, range: string, { watermark, sealed }: Extract<Message, { type: 'handed-over' }>): void {
    const { world, cluster, strongKeys } = this.#dependencies;
    const told = { copy: this.#succession.copyOf(member, range), at: world.now };
    this.#watermarks.claim({ ...told, member, range, watermark });
    if (sealed.ms === 0) return;
    for (const key of strongKeys.filter((each) => isPartOf(cluster.rangeOf(each), range))) {
      this.#acceptors.claim({ ...told, acceptor: member, key, what: 'told', ballot: sealedBallot(sealed) });
    }
  }

  /** @param proposed the epoch that the voter was asked to accept, if the message answers such a request */
  #hearOfEpoch(member: string, message: AboutEpoch, proposed: number): void {
    const { topologies } = this;
    if (message.type !== 'topology-reply') {
      const state = message.type === 'topology' ? message : message.topology;
      if (this.#dependencies.cluster.hasNeighbours) this.#serversApart.seen(state);
      return topologies.spread(member, state);
    }
    const { reply } = message;
    if (reply.type === 'accepted') topologies.accepted(proposed, member);
    else if (reply.type === 'promised' && reply.accepted !== undefined) {
      topologies.accepted(reply.accepted.value.epoch, member);
    }
  }

  /** Returns the name of the range that this partition number denotes in the topology of the node at this address. */
  #rangeAt(address: string, keyspaceId: number, partition: number): string {
    return nameOfRange(keyspaceId, partition, this.#nodeAt(address)?.node?.topology.state ?? {});
  }

  #keeperAt(address: string): Keeper | undefined {
    const found = this.#nodeAt(address);
    const incarnation = found?.node;
    if (found === undefined || incarnation === undefined || found.machine.disk.rot.happened) return undefined;
    const { hintMaxAgeMs = 0 } = found.config.options;
    return {
      incarnation,
      agedUpToMs: found.machine.wallClock.latestMs(0) - hintMaxAgeMs,
      hintsFor: (owner) => {
        const hints = incarnation.status().hints.find((each) => each.owner === this.#idOf(owner));
        return hints === undefined ? 0 : hints.count + hints.dropped;
      },
    };
  }

  #nodeAt(address: string): SimulatedNode | undefined {
    return [...this.#dependencies.cluster.allNodes.values()].find(({ config }) => config.address === address);
  }

  #idOf(address: string): string {
    return [...this.#dependencies.cluster.addressOf].find(([, each]) => each === address)?.[0] ?? '';
  }

  #toldWatermark(member: string, range: string, watermark: Stamp): void {
    if (this.#succession.hasGiven(member, range)) return;
    const copy = this.#succession.copyOf(member, range);
    this.#watermarks.claim({ member, copy, range, watermark, at: this.#dependencies.world.now });
  }

  #notePurgeable(key: string, version: Version): void {
    const known = this.#purgeable.get(key) ?? [];
    if (!known.some((each) => sameVersion(each, version))) this.#purgeable.set(key, [...known, version]);
  }

  #mayBePurged(key: string, version: Version): boolean {
    const { cluster, purge } = this.#dependencies;
    if (!purgesTombstones(purge)) return false;
    const clocks = [...cluster.allNodes.values()].map(({ machine }) => machine.wallClock);
    const latestMs = Math.max(...clocks.map((clock) => clock.latestMs(clockSampleKeptMs)));
    const isOld = (purgeable: Version): boolean => purgeable.ms <= latestMs - purge.afterMs;
    return (this.#purgeable.get(key) ?? []).some((each) => isOld(each) && compareVersions(version, each) <= 0);
  }
}
