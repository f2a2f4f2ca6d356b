/** Implements one epoch of the topology on the ring of its owner table. */
import { type Copies, type Ring, ringOf, type Share, shares, tokenOf } from '@kv/hash-ring';
import type { TopologyKeyspace, TopologyMember, TopologyState } from '@kv/wire';
import { numberOfRange, type Range } from '../../base/range.ts';
import { centresOf, copiesOf, countCopies, nameOfCopies } from './data-centres.ts';
import { haveSameCopies, placedRanges } from './places.ts';
import type { PlacedRange, PlacedTopology } from './topology.ts';

/** The preference lists and shares that the ring gives for one setting of copies. */
interface Placement {
  readonly copies: Copies;
  readonly owners: readonly (readonly string[])[];
  /** By partition, computed on first use. */
  readonly fallbacks: (readonly string[] | undefined)[];
  readonly shares: ReadonlyMap<string, Share>;
}

export class RingTopology implements PlacedTopology {
  readonly state: TopologyState;
  readonly epoch: number;
  readonly #ring: Ring;
  readonly #members: ReadonlyMap<string, TopologyMember>;
  readonly #keyspaces: ReadonlyMap<string, TopologyKeyspace>;
  readonly #keyspacesById: ReadonlyMap<number, TopologyKeyspace>;
  /** By {@link nameOfCopies}. All epochs with this ring share it. */
  readonly #placements: Map<number | string, Placement>;
  /** The target placement of each keyspace, by its id. */
  readonly #targets: ReadonlyMap<number, Placement>;
  readonly #placed: ReadonlyMap<number, PlacedRange>;

  /**
   * @param before another epoch, whose ring is reused if it is the same
   * @throws RingError if the owner table is not a valid ring
   */
  constructor(state: TopologyState, before?: PlacedTopology) {
    const { members, keyspaces, owners } = state;
    const known = before instanceof RingTopology && haveSameRing(before.state, state) ? before : undefined;
    this.state = state;
    this.epoch = state.epoch;
    this.#ring = known === undefined ? ringOf(members, owners) : known.#ring;
    this.#members = new Map(members.map((member) => [member.id, member]));
    this.#keyspaces = new Map(keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    this.#keyspacesById = new Map(keyspaces.map((keyspace) => [keyspace.id, keyspace]));
    this.#placements = known === undefined ? new Map<number | string, Placement>() : known.#placements;
    this.#targets = new Map(keyspaces.map((each) => [each.id, this.#placementOf(copiesOf(state, each))]));
    this.#placed = placedRanges(state);
  }

  member(id: string): TopologyMember | undefined {
    return this.#members.get(id);
  }

  keyspace(name: string): TopologyKeyspace | undefined {
    return this.#keyspaces.get(name);
  }

  keyspaceById(id: number): TopologyKeyspace | undefined {
    return this.#keyspacesById.get(id);
  }

  partitionOf(key: Uint8Array): number {
    return this.#ring.partitionOf(tokenOf(key));
  }

  owners(keyspace: TopologyKeyspace, partition: number): readonly string[] {
    return this.moveOf({ partition, keyspaceId: keyspace.id })?.owners ?? this.targetOwners(keyspace, partition);
  }

  targetOwners(keyspace: TopologyKeyspace, partition: number): readonly string[] {
    return this.#targets.get(keyspace.id)?.owners[partition] ?? [];
  }

  goal(keyspace: TopologyKeyspace, partition: number): readonly string[] {
    return this.targetOwners(keyspace, partition);
  }

  holds(member: string, keyspace: TopologyKeyspace, partition: number): boolean {
    const { step } = this.moveOf({ partition, keyspaceId: keyspace.id }) ?? {};
    return step?.from === member || step?.to === member || this.owners(keyspace, partition).includes(member);
  }

  moveOf(range: Range): PlacedRange | undefined {
    return this.#placed.size === 0 ? undefined : this.#placed.get(numberOfRange(range));
  }

  /** Returns the numbers of the ranges whose copies may be placed differently than in `before`. */
  changedSince(before: RingTopology): ReadonlySet<number> {
    const moving = [...before.#placed.keys(), ...this.#placed.keys()];
    const changed = new Set(moving.filter((each) => !haveSameCopies(before.#placed.get(each), this.#placed.get(each))));
    for (const keyspaceId of new Set([...before.#targets.keys(), ...this.#targets.keys()])) {
      // Epochs with the same ring share their placement objects.
      if (before.#targets.get(keyspaceId) === this.#targets.get(keyspaceId)) continue;
      for (let partition = 0; partition < this.state.partitions; partition += 1) {
        changed.add(numberOfRange({ partition, keyspaceId }));
      }
    }
    return changed;
  }

  fallbacks(keyspace: TopologyKeyspace, partition: number): readonly string[] {
    const placement = this.#targets.get(keyspace.id);
    if (placement === undefined) return [];
    const lists = this.#ring.preferenceLists(placement.copies);
    const fallbacks = (placement.fallbacks[partition] ??= [...lists.fallbacks(partition)].map(({ id }) => id));
    if (this.moveOf({ partition, keyspaceId: keyspace.id }) === undefined) return fallbacks;
    const others = [...this.targetOwners(keyspace, partition), ...fallbacks];
    return others.filter((member) => !this.holds(member, keyspace, partition));
  }

  shareOf(id: string, keyspace: TopologyKeyspace): { readonly share: number; readonly copies: number } {
    const placement = this.#placementOf(centresOf(this.state, keyspace) ?? keyspace.replicas);
    const { copyShare = 0, copies = 0 } = placement.shares.get(id) ?? {};
    return { share: copyShare / countCopies(placement.copies), copies };
  }

  #placementOf(copies: Copies): Placement {
    const name = nameOfCopies(copies);
    const placement = this.#placements.get(name) ?? placementIn(this.#ring, copies);
    this.#placements.set(name, placement);
    return placement;
  }
}

/** True if both have the same owner table, and members with the same weights, racks and data centres. */
function haveSameRing(a: TopologyState, b: TopologyState): boolean {
  const layoutOf = ({ partitions, members }: TopologyState): string =>
    JSON.stringify([partitions, ...members.map(({ id, weight, rack, dataCentre }) => [id, weight, rack, dataCentre])]);
  const isSameTable = a.owners === b.owners || a.owners.every((owner, partition) => owner === b.owners[partition]);
  return isSameTable && layoutOf(a) === layoutOf(b);
}

function placementIn(ring: Ring, copies: Copies): Placement {
  const lists = ring.preferenceLists(copies);
  const owners = Array.from({ length: ring.partitions }, (_, partition) => lists.of(partition).map(({ id }) => id));
  const byMember = shares(ring, copies).map((share) => [share.server.id, share] as const);
  return { copies, owners, fallbacks: [], shares: new Map(byMember) };
}
