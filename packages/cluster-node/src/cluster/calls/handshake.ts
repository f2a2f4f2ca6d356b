/**
 * The hello is the first message on every connection. It names the sender, its cluster, and the protocols and features
 * that it knows.
 */
import type { Codec } from '@kv/lsm-storage/core';
import {
  anyClusterId,
  features,
  type Hello,
  type Identity,
  lowestProtocol,
  negotiate,
  type TopologyMember,
  type TopologyState,
  uuidFromBytes,
  uuidToBytes,
  WireError,
} from '@kv/wire';
import { releaseOf, thisRelease } from '@kv/wire/internal';
import { ClusterNodeError, RequestError } from '../../base/errors.ts';
import { mayRejoin } from '../topology/places.ts';
import type { Topology } from '../topology/topology.ts';

/** This release knows all features. */
const known = Object.values(features).reduce((bits, feature) => bits | feature, 0);

/** The version of `identity.json` that permits the stored formats of this release. Earlier releases refuse it. */
export const upgradedVersion = 2;

const tooFarApart =
  'cannot run beside this one: upgrade all nodes to 0.4.0 first, or stop all nodes and start them on this release';

export class Handshake {
  readonly identity: Identity;
  #founding: string | undefined;
  /** The founding id that each member named last. */
  readonly #foundings = new Map<string, string | undefined>();
  readonly #codec: Codec;
  /** The features that each member named last. This member is included. */
  readonly #features = new Map<string, number>();
  /** Likewise the release, see `releaseOf`. */
  readonly #releases = new Map<string, number>();
  #isUpgraded: boolean;

  constructor({ version, ...identity }: Identity, codec: Codec, founding?: string) {
    this.identity = identity;
    this.#isUpgraded = version === upgradedVersion;
    this.#founding = founding;
    this.#codec = codec;
    this.#features.set(identity.nodeId, known);
    this.#releases.set(identity.nodeId, thisRelease);
  }

  /** Undefined while this member does not know the founding id. */
  get founding(): string | undefined {
    return this.#founding;
  }

  hello(role: Hello['role']): Hello {
    return {
      type: 'hello',
      lowestProtocol,
      highestProtocol: thisRelease,
      features: known,
      codecs: this.#codec.id === 0 ? [] : [this.#codec.id],
      ...this.identity,
      role,
      authentication: role === 'node' && this.founding !== undefined ? uuidToBytes(this.founding) : new Uint8Array(0),
    };
  }

  /**
   * @throws WireError UNSUPPORTED_VERSION if the two share no protocol, the peer is a node of a release before
   *   0.4.0, or it cannot read the topology
   * @throws ClusterNodeError IDENTITY_MISMATCH if the peer belongs to another cluster or founding; NOT_A_MEMBER if it
   *   is a node that the topology does not list, or REMOVED if that node may join again
   */
  check(theirs: Hello, topology: Topology): void {
    const { clusterId } = this.identity;
    const { role, nodeId } = theirs;
    negotiate(this.hello('node'), theirs);
    const anyCluster = role === 'client' && theirs.clusterId === anyClusterId;
    if (!anyCluster && theirs.clusterId !== clusterId) {
      const found = `the ${role} belongs to cluster ${theirs.clusterId}`;
      throw new ClusterNodeError('IDENTITY_MISMATCH', `this is cluster ${clusterId}, ${found}`);
    }
    if (role !== 'node') return;
    this.#checkFounding(theirs);
    const { state } = topology;
    const member = topology.member(nodeId);
    const needed = features.release4 | featuresToRead(state);
    const wouldRejoin = mayRejoin(state, nodeId);
    const canRead = hasAll(theirs.features, needed);
    // A removed member must be upgraded first. Otherwise it would join again, and fail to read the topology that admits it.
    if (member === undefined && (canRead || !wouldRejoin)) {
      // A later epoch tells the node that it has left and may delete its folder. If no member ever left, the node may
      // belong to another founding, so it gets no epoch.
      const epoch = (state.elastic?.former.length ?? 0) > 0 ? topology.epoch : 0;
      const code = wouldRejoin ? 'REMOVED' : 'NOT_A_MEMBER';
      throw new ClusterNodeError(code, `${nodeId} is not a member of cluster ${clusterId}`, { epoch });
    }
    const name = member?.name ?? nodeId;
    if ((theirs.features & features.release4) === 0) {
      throw new WireError('UNSUPPORTED_VERSION', `${name} runs a release before 0.4.0, and ${tooFarApart}`);
    }
    if (!canRead) {
      const found = `the version that ${name} runs cannot read the topology of this cluster`;
      throw new WireError('UNSUPPORTED_VERSION', `${found}: install the version that the other nodes run`);
    }
    this.#features.set(nodeId, theirs.features);
    this.#releases.set(nodeId, releaseOf(theirs));
    this.#foundings.set(nodeId, foundingIn(theirs));
  }

  /**
   * Adopts the founding id of a member that has let this one in. Its hello alone is not enough: a founder that began again on an empty
   * folder also says hello, but then refuses the members that joined later.
   * @returns the id if this call has adopted it
   */
  learnFounding(member: string): string | undefined {
    if (this.#founding !== undefined) return undefined;
    this.#founding = this.#foundings.get(member);
    return this.#founding;
  }

  /** True if the member has said hello since this one started. */
  hasGreeted(member: string): boolean {
    return this.#features.has(member);
  }

  /**
   * Every member knows the features up to `release4`, so only later ones need this check.
   * @param feature one of `features`, or several: then the member must know all of them
   * @returns false for a member that has not said hello yet
   */
  knowsFeature(member: string, feature: number): boolean {
    return hasAll(this.#features.get(member) ?? 0, feature);
  }

  /**
   * True if the member runs this release or a later one, and false if it has not said hello yet.
   * @param release at least 10. Earlier releases have only features
   */
  knowsRelease(member: string, release: number): boolean {
    return (this.#releases.get(member) ?? 0) >= release;
  }

  /** Returns the members for which {@link knowsFeature} is false. */
  membersWithout(members: readonly TopologyMember[], feature: number): TopologyMember[] {
    return members.filter(({ id }) => !this.knowsFeature(id, feature));
  }

  /** Unlike {@link membersWithout}, it leaves out the members that have not said hello. */
  isAnyKnownWithout(members: readonly TopologyMember[], feature: number): boolean {
    return members.some(({ id }) => this.hasGreeted(id) && !this.knowsFeature(id, feature));
  }

  /**
   * False while a member is known to run a release before 0.8.0. It would take the counts into which the cluster divides a plain
   * number of copies for a user's, and so wait for fewer answers at a local level.
   */
  mayDivideCopies({ members }: TopologyState): boolean {
    return !this.isAnyKnownWithout(members, features.release8);
  }

  /**
   * True once this node has stored that all members run this release: see format-upgrade.ts. Until then it writes no
   * new stored format, so that it can be rolled back. It stays true in every later topology.
   */
  isUpgraded(): boolean {
    return this.#isUpgraded;
  }

  /** Call it only when {@link upgradedVersion} is durable. */
  markUpgraded(): void {
    this.#isUpgraded = true;
  }

  /**
   * The handshake refuses members that cannot read the topology. So before the topology gains a part that only later
   * releases read, every remaining member must have announced that it reads this part.
   * @throws RequestError MEMBERS_TOO_OLD
   */
  checkReaders(before: TopologyState, after: TopologyState): void {
    const gained = featuresToRead(after) & ~featuresToRead(before) & (features.release5 | features.release6);
    if (gained === 0) return;
    const staying = before.members.filter(({ id }) => after.members.some((member) => member.id === id));
    const names = this.membersWithout(staying, gained).map(({ name }) => name);
    if (names.length === 0) return;
    const why = `${names.join(', ')} cannot read the topology that comes of this, or did not say yet that they can`;
    throw new RequestError('MEMBERS_TOO_OLD', `${why}: upgrade and start them first`);
  }

  /**
   * Servers before 0.5.0 do not name their release when they ask to join, so one of 0.4.0 looks like an older one. Such a server may
   * join only while a member is known to run 0.4.0.
   * @throws RequestError MEMBERS_TOO_OLD; NOT_READY while the release of a member is unknown
   */
  checkOlderServer({ members }: TopologyState): void {
    if (this.isAnyKnownWithout(members, features.release5)) return;
    const mayBeOlder = this.membersWithout(members, features.release5);
    if (mayBeOlder.length > 0) {
      const unheard = `${mayBeOlder.map(({ name }) => name).join(', ')} did not say yet which release they run`;
      throw new RequestError(
        'NOT_READY',
        `this server runs a release before 0.5.0, and ${unheard}: try again, or upgrade it`,
      );
    }
    const found = 'this server runs a release before 0.5.0, and the cluster has been upgraded';
    throw new RequestError('MEMBERS_TOO_OLD', `${found}: install the release that the nodes run, and start it again`);
  }

  /** A folder from an earlier founding of the cluster has a member's id, but the data and epochs of another cluster. */
  #checkFounding(hello: Hello): void {
    const theirs = foundingIn(hello);
    if (this.founding === undefined || theirs === undefined || theirs === this.founding) return;
    const found = `the cluster was bootstrapped twice: this node has the bootstrap id ${this.founding}, the other ${theirs}`;
    throw new ClusterNodeError('IDENTITY_MISMATCH', found);
  }
}

/** Returns the founding id in the hello of a node, or undefined if the hello has none. */
export function foundingIn({ features: known, authentication }: Hello): string | undefined {
  return (known & features.founding) !== 0 && authentication.length === 16 ? uuidFromBytes(authentication) : undefined;
}

/** Bit operations have signed results, so comparing one with `needed` would fail for the highest bit. */
function hasAll(bits: number, needed: number): boolean {
  return (needed & ~bits) === 0;
}

/** Returns the `features` that this topology asks of a member, beyond those of release 0.4.0. */
function featuresToRead(state: TopologyState): number {
  return (state.awaited === undefined ? 0 : features.release5) | (state.required?.features ?? 0);
}
