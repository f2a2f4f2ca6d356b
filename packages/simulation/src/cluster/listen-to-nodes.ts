/**
 * Extracts from the nodes' frames what can be checked at once: the replies of replicas to coordinators, and the stamp
 * and versions of each frame.
 *
 * A replica's reply does not contain its key, so it is matched with the request of the same operation id. If that id
 * was used for two keys, as can happen after a restart, the reply is ignored.
 */
import { mayBecomePurgeable } from '@kv/cluster-node/internal';
import { type Ballot, compareBallots, type Receipt, sameVersion, type Version } from '@kv/quorum';
import {
  compareMetaVersions,
  decodeFrame,
  type Frame,
  type Message,
  type RegisterValue,
  type RelayedWrite,
  versionOfMeta,
} from '@kv/wire';
import { copyBytes, deadlineOfMeta, framesIn, isSiblingSetMeta, recordMetaIn, versionOfBytes } from '@kv/wire/internal';
import type { AcceptorClaim } from '../checkers/acceptor-memory.ts';
import type { StampedVersions } from '../checkers/clock-hears.ts';
import type { ReplicaClaim } from '../checkers/replica-memory.ts';
import { textOf } from '../history/fingerprint.ts';
import type { World } from '../world/world.ts';
import { endOfGreeting, frameIn } from './greeted-frame.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';
import type { SimulatedNode } from './simulated-node.ts';
import { WholeTopologies } from './whole-topologies.ts';
import { WrittenRecords } from './written-records.ts';

export interface NodeListener {
  /** `askedAt` is the virtual time of the request to the replica. */
  claimed(claim: ReplicaClaim, askedAt: number, keyspaceId: number): void;
  /** A receipt says that an owner holds a version. `askedAt` is the virtual time of the client's request. */
  reported(claim: ReplicaClaim, askedAt: number): void;
  promised(claim: AcceptorClaim): void;
  /** The version is a tombstone or has a time to live, so it may eventually be purged. */
  purgeable(key: string, version: Version): void;
  stamped(versions: StampedVersions): void;
  /** A node answers a client. */
  answered(node: string, answer: Message): void;
  /** Called when a node sends a frame to another node, except for gossip and scans. Topology deltas are expanded. */
  sent(from: string, to: string, frame: Frame): void;
}

/** The first message type that concerns a key (docs/formats/frame.md). */
const firstTypeAboutKeys = 20;
/** Scan messages are many and large, and nothing in them is checked here. */
const scanTypes = { first: 70, last: 76 } as const;
const typeAt = 4;
const versionBytes = 24;

const ambiguous = Symbol('more than one key');

/** Listens to the frames of all nodes, including those that join later. */
export function listenToNodes(world: World, cluster: SimulatedCluster, listener: NodeListener): void {
  const { addressOf, allNodes } = cluster;
  const nodeAt = new Map<string, SimulatedNode>();
  const addresses = new Set<string>();
  const topologies = new WholeTopologies();
  const claims = new ClaimMatcher(listener, (id) => addressOf.get(id) ?? id);
  const promises = new PromiseMatcher(listener);
  const written = new WrittenRecords();
  world.network.onSend((from, to, greeted) => {
    const type = greeted[endOfGreeting(greeted) + typeAt] ?? 0;
    if (type < firstTypeAboutKeys || (type >= scanTypes.first && type <= scanTypes.last)) return;
    const whole = decodeFrame(frameIn(greeted));
    for (const part of framesIn(whole))
      for (const frame of written.framesIn(from, to, part)) hear(from, to, frame, frame !== whole);
  });

  function hear(from: string, to: string, frame: Frame, isPaged: boolean): void {
    if (addresses.size < addressOf.size) for (const address of addressOf.values()) addresses.add(address);
    if (!addresses.has(from)) {
      claims.hear(from, to, frame, world.now);
      return;
    }
    listener.stamped({ node: from, at: world.now, stamp: frame.header.stamp, versions: versionsIn(frame.message) });
    claims.hear(from, to, frame, world.now, isPaged);
    if (!addresses.has(to)) return listener.answered(from, frame.message);
    promises.hear(from, to, frame, world.now);
    if (nodeAt.size < allNodes.size) for (const node of allNodes.values()) nodeAt.set(node.config.address, node);
    const message = topologies.expand(frame.message, nodeAt.get(from)?.node?.topology.state);
    listener.sent(from, to, { ...frame, message });
  }
}

interface AskedKey {
  readonly key: string;
  readonly keyspaceId: number;
  readonly at: number;
  readonly isRepair: boolean;
}

class ClaimMatcher {
  readonly #listener: NodeListener;
  readonly #addressOf: (id: string) => string;
  readonly #asked = new Map<string, AskedKey | typeof ambiguous>();
  /** The metadata of each write request to a replica. If two requests had the same id, the one with the lower version is kept. */
  readonly #brought = new Map<string, Uint8Array>();
  /** Requests of clients for a deletion, or for a value with a time to live. */
  readonly #purgeable = new Set<string>();
  /** The deletions in keyspaces with siblings, with the key of each request. */
  readonly #deletions = new Map<string, string>();

  constructor(listener: NodeListener, addressOf: (id: string) => string) {
    this.#listener = listener;
    this.#addressOf = addressOf;
  }

  hear(from: string, to: string, { header, message }: Frame, at: number, isPaged = false): void {
    if (message.type === 'relayed-write') return this.#hearRelayed(to, header, message, at);
    const request = `${from}>${to} ${header.operationId}`;
    const answered = `${to}>${from} ${header.operationId}`;
    this.#hearDeletionOfSiblings(request, answered, message);
    if (isAboutOneKey(message)) {
      const key = textOf(message.key);
      this.#hearPurgeable(request, key, message);
      const before = this.#asked.get(request);
      if (before === undefined)
        this.#asked.set(request, { key, at, keyspaceId: header.keyspaceId, isRepair: message.type === 'repair-write' });
      else if (before !== ambiguous && before.key !== key) this.#asked.set(request, ambiguous);
      const other = this.#brought.get(request);
      if ('meta' in message && (other === undefined || compareMetaVersions(message.meta, other) < 0))
        this.#brought.set(request, copyBytes(message.meta));
      return;
    }
    const asked = this.#asked.get(answered);
    if (asked === undefined || asked === ambiguous) return;
    const { key } = asked;
    this.#hearPurgeable(answered, key, message);
    if (message.type === 'write-reply') this.#report(asked, message.receipt, at);
    const claim = claimIn(message, this.#brought.get(answered));
    if (claim !== undefined)
      this.#listener.claimed(
        { replica: from, key, ...claim, at, isRepair: asked.isRepair, ...(isPaged && { pagedSince: asked.at }) },
        asked.at,
        asked.keyspaceId,
      );
  }

  /** Each owner answers the coordinator directly, so a relayed write counts as one request to each owner. */
  #hearRelayed(to: string, header: Frame['header'], message: RelayedWrite, at: number): void {
    const { coordinator, others, ...write } = message;
    const from = this.#addressOf(coordinator);
    const all = others.map((other) => [this.#addressOf(other.member), other.operationId] as const);
    for (const [owner, operationId] of [[to, header.operationId] as const, ...all]) {
      this.hear(from, owner, { header: { ...header, operationId }, message: { ...write, type: 'replica-write' } }, at);
    }
  }

  #hearDeletionOfSiblings(request: string, answered: string, message: Message): void {
    if (message.type === 'put-sibling' || message.type === 'sibling-write') {
      const hasTtl = 'expiry' in message || 'deadline' in message;
      if (hasTtl || message.content === undefined) this.#deletions.set(request, textOf(message.key));
    } else if (message.type === 'write-reply' || message.type === 'sibling-write-reply') {
      const key = this.#deletions.get(answered);
      if (key !== undefined) this.#listener.purgeable(key, message.version);
    }
  }

  #hearPurgeable(id: string, key: string, message: Message): void {
    if (message.type === 'delete' || (message.type === 'put' && message.ttlMs !== undefined)) {
      this.#purgeable.add(id);
      if (message.version !== undefined) this.#listener.purgeable(key, message.version);
    } else if (message.type === 'write-reply' && this.#purgeable.has(id))
      this.#listener.purgeable(key, message.version);
    else if ('meta' in message && message.meta !== undefined && mayBecomePurgeable(message.meta)) {
      this.#listener.purgeable(key, versionOfMeta(message.meta));
    }
  }

  #report(asked: AskedKey, { replicas }: Receipt, at: number): void {
    for (const { replica, role, answer, version } of replicas) {
      if (role !== 'primary' || (answer !== 'applied' && answer !== 'superseded')) continue;
      this.#listener.reported({ replica: this.#addressOf(replica), key: asked.key, version, at }, asked.at);
    }
  }
}

type AboutOneKey = Extract<Message, { type: 'replica-write' | 'repair-write' | 'replica-read' | 'put' | 'delete' }>;

const typesAboutOneKey: ReadonlySet<string> = new Set([
  'replica-write',
  'repair-write',
  'replica-read',
  'put',
  'delete',
]);

function isAboutOneKey(message: Message): message is AboutOneKey {
  return typesAboutOneKey.has(message.type);
}

/** Matches the replies of acceptors with their requests, like {@link ClaimMatcher}. */
class PromiseMatcher {
  readonly #listener: NodeListener;
  readonly #asked = new Map<string, AcceptorRequest | typeof ambiguous>();

  constructor(listener: NodeListener) {
    this.#listener = listener;
  }

  hear(from: string, to: string, { header, message }: Frame, at: number): void {
    const request = acceptorRequestIn(message);
    if (request !== undefined) {
      const id = `${from}>${to} ${header.operationId}`;
      const before = this.#asked.get(id);
      this.#asked.set(id, before === undefined || sameRequest(before, request) ? request : ambiguous);
      return;
    }
    if (!acceptorReplies.has(message.type)) return;
    const asked = this.#asked.get(`${to}>${from} ${header.operationId}`);
    if (asked === undefined || asked === ambiguous) return;
    const promise = promiseIn(message, asked);
    if (promise !== undefined) this.#listener.promised({ acceptor: from, key: asked.key, ...promise, at });
  }
}

const acceptorReplies: ReadonlySet<string> = new Set(['prepare-reply', 'accept-reply', 'register-query-reply']);

interface AcceptorRequest {
  readonly key: string;
  /** The ballot of the request, or `undefined` for a query. */
  readonly ballot: Ballot | undefined;
}

function acceptorRequestIn(message: Message): AcceptorRequest | undefined {
  if (message.type !== 'prepare' && message.type !== 'accept' && message.type !== 'register-query') return undefined;
  const key = textOf(message.key);
  return { key, ballot: message.type === 'register-query' ? undefined : message.ballot };
}

function sameRequest(a: AcceptorRequest | typeof ambiguous, b: AcceptorRequest): boolean {
  if (a === ambiguous || a.key !== b.key) return false;
  if (a.ballot === undefined || b.ballot === undefined) return a.ballot === b.ballot;
  return compareBallots(a.ballot, b.ballot) === 0;
}

function promiseIn(message: Message, { ballot }: AcceptorRequest): Pick<AcceptorClaim, 'what' | 'ballot'> | undefined {
  if (message.type === 'register-query-reply') return { what: 'told', ballot: message.promised };
  if (message.type === 'prepare-reply' || message.type === 'accept-reply') {
    if (message.outcome === 'outbid') return { what: 'told', ballot: message.promised };
    return { what: message.outcome, ballot };
  }
  return undefined;
}

function claimIn(message: Message, brought?: Uint8Array): Omit<ReplicaClaim, 'replica' | 'key' | 'at'> | undefined {
  if (message.type === 'replica-write-reply') {
    const { version } = message;
    const deadline = brought === undefined ? undefined : deadlineOf(brought);
    const isBrought = brought !== undefined && sameVersion(versionOfMeta(brought), version);
    if (!isBrought) return { version };
    return {
      version,
      mayNotBeStored: mayBecomePurgeable(brought),
      ...(deadline !== undefined && { expiresBy: deadline }),
    };
  }
  if (message.type !== 'replica-read-reply') return undefined;
  if (message.found === 'absent') return { version: undefined };
  const expiresAt = deadlineOf(message.meta);
  return { version: versionOfMeta(message.meta), ...(expiresAt !== undefined && { expiresAt }) };
}

/** A set of siblings has no fixed deadline: it expires with its last sibling, so a new sibling can extend it. */
function deadlineOf(meta: Uint8Array): number | undefined {
  return isSiblingSetMeta(meta) ? undefined : deadlineOfMeta(meta);
}

/** Every version that a message names. */
function versionsIn(message: Message): Version[] {
  switch (message.type) {
    case 'replica-write':
    case 'relayed-write':
    case 'repair-write':
    case 'hint-write':
      return [versionOfMeta(message.meta)];
    case 'replica-write-reply':
      return [message.version];
    case 'replica-read-reply':
      return message.found === 'absent' ? [] : [versionOfMeta(message.meta)];
    case 'tree-list-reply':
      // The hash trees of strong keyspaces hold ballots, not versions.
      return message.entries.flatMap(({ version }) => (version.length === versionBytes ? versionOfBytes(version) : []));
    case 'prepare-reply':
      return message.outcome === 'promised' ? acceptedIn(message.accepted?.value) : [];
    case 'accept':
      return acceptedIn(message.value);
    case 'register-query-reply':
      return message.accepted === undefined ? [] : [message.accepted.version];
    case 'replica-read-many-reply':
      return message.records.flatMap((each) => (each === undefined ? [] : versionOfMeta(each.meta)));
    case 'register-query-many-reply':
      return message.registers.flatMap((each) => (each?.record === undefined ? [] : versionOfMeta(each.record.meta)));
    case 'register-confirm-reply':
      return message.outcome === 'confirmed' ? acceptedIn(message.value) : [];
    case 'change-reply': {
      const named = message.outcome === 'applied' || message.outcome === 'conflict' ? message.version : undefined;
      return [...(named === undefined ? [] : [named]), ...versionsOf(message.receipt)];
    }
    case 'ordered-changes-reply': {
      const decisions = message.outcome === 'decided' ? message.decisions : [];
      return [...decisions.flatMap(({ version }) => version ?? []), ...versionsOf(message.receipt)];
    }
    case 'atomic-change-reply':
      return message.outcome === 'applied' ? [message.version] : [];
    case 'atomic-read-reply':
      return message.entries.flatMap(({ meta }) => (meta === undefined ? [] : versionOfMeta(meta)));
    case 'get-reply':
      return [...(message.meta === undefined ? [] : [versionOfMeta(message.meta)]), ...versionsOf(message.receipt)];
    case 'write-reply':
      return [
        message.version,
        ...(message.winner === undefined ? [] : [message.winner]),
        ...versionsOf(message.receipt),
      ];
    case 'sibling-write':
      return [message.version];
    case 'sibling-write-reply':
      return [message.version, ...versionsOf(message.receipt)];
    case 'siblings':
      return [...message.siblings.map(({ version }) => version), ...versionsOf(message.receipt)];
    case 'read-failed':
      return versionsOf(message.receipt);
    default:
      return [];
  }
}

function acceptedIn(value: RegisterValue | Uint8Array | undefined): Version[] {
  return value === undefined ? [] : [versionOfMeta(recordMetaIn(value))];
}

function versionsOf({ replicas }: Receipt): Version[] {
  return replicas.flatMap(({ version }) => version ?? []);
}
