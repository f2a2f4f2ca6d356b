/**
 * The allocator of equal partitions (Dynamo §6.2, strategy 3). Partitions are fixed, each is one virtual node, and a
 * server owns a number in proportion to its weight. Balance depends on which ones it owns, because a server also holds
 * copies of the partitions just before its own. So the owner table is rearranged until the copies follow the weights
 * too.
 */
import { changedOwners } from './allocation/changed-owners.ts';
import { balanceFresh, strewn } from './allocation/fresh-owners.ts';
import { type Before, type Goals, tolerance } from './allocation/goals.ts';
import { type PrimaryQuotas, primaryQuotas, sharesByWeight, sharesForAll } from './allocation/primary-quotas.ts';
import { RandomSequence } from './allocation/random-sequence.ts';
import { idealsOf } from './ideal-copies.ts';
import { type Copies, zoneCounts } from './ring/copies.ts';
import { RingError } from './ring/errors.ts';
import { checkPartitions, checkRing, Ring } from './ring/ring.ts';
import { orderedServers, type Server } from './ring/server.ts';
import { type SpreadRule, spreadRule } from './ring/spread-rule.ts';

export interface AllocateOptions {
  readonly servers: readonly Server[];
  /**
   * Equal partitions of the ring, a power of two up to 65,536; default 256. With `previous`, the count is taken from that ring.
   * More partitions per server give a better balance, but each partition adds an entry to every per-partition table.
   */
  readonly partitions?: number;
  /** The number of copies to balance for, default 3. Lists for other counts are available, but less well balanced. */
  readonly copies?: Copies;
  /** The current ring. The new ring keeps as many of its copies in place as possible. Servers, weights and racks may differ. */
  readonly previous?: Ring;
}

const firstWeights = { quotaWeight: 1, movementWeight: 1 };

export function allocate(options: AllocateOptions): Ring {
  for (const steps = allocateInSteps(options); ;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/**
 * Like {@link allocate}, in short steps, for callers that must not block: changing a ring can take some hundred
 * milliseconds.
 */
export function* allocateInSteps(options: AllocateOptions): Generator<void, Ring, void> {
  const servers = orderedServers(options?.servers);
  const partitions = options.partitions ?? options.previous?.partitions ?? 256;
  const copies = options.copies ?? 3;
  checkPartitions(partitions);
  zoneCounts(copies);
  const previous = options.previous ?? undefined;
  if (previous !== undefined) checkRing('previous', previous);
  if (previous !== undefined && !(previous.equal && previous.partitions === partitions)) {
    const got = `${previous.partitions} ${previous.equal ? 'equal' : 'hashed'} ones`;
    throw new RingError('RINGS_DIFFER', `the previous ring must have ${partitions} equal partitions, got ${got}`);
  }
  if (previous !== undefined && isSame(previous.servers, servers)) return previous;
  const owners =
    previous === undefined ? fresh(servers, partitions, copies) : yield* changed(servers, previous, copies);
  return new Ring(servers, Uint16Array.from(owners));
}

function fresh(servers: readonly Server[], partitions: number, copies: Copies): Int32Array {
  // This avoids `sharesForAll`, because members of different releases each compute a cluster's first ring, and must get the same ring.
  const quotas = primaryQuotas(sharesByWeight(servers, partitions), partitions, new Int32Array(servers.length));
  const random = new RandomSequence(1);
  const ideals = idealsOf(servers, partitions, copies);
  const goals = { quotas, ideals, tolerances: ideals.map(tolerance), before: undefined, ...firstWeights };
  return balanceFresh(strewn(quotas.quota, random), ruleOf(servers, copies, quotas), goals, random);
}

function* changed(servers: readonly Server[], previous: Ring, copies: Copies): Generator<void, Int32Array, void> {
  const indexById = new Map(servers.map((server, index) => [server.id, index]));
  const table = previous.owners();
  const owners = Int32Array.from(table, (owner) => indexById.get(previous.servers[owner]?.id ?? '') ?? -1);
  const owned = new Int32Array(servers.length);
  for (const owner of owners) if (owner >= 0) owned[owner] = (owned[owner] ?? 0) + 1;
  const quotas = primaryQuotas(sharesForAll(servers, previous.partitions), previous.partitions, owned);
  const ideals = idealsOf(servers, previous.partitions, copies);
  const before = keep(servers, previous, copies, owners, ideals);
  const tolerances = ideals.map((ideal, i) =>
    before.gains[i] === 1 ? gainTolerance(ideal, copies) : tolerance(ideal),
  );
  const goals: Goals = { quotas, ideals, tolerances, before, ...firstWeights };
  return yield* changedOwners(goals, ruleOf(servers, copies, quotas), new RandomSequence(99));
}

/**
 * Returns the tolerance of a server that gains copies. It is tighter than usual, because every copy beyond the ideal is extra
 * movement.
 */
function gainTolerance(ideal: number, copies: Copies): number {
  const count = zoneCounts(copies).reduce((sum, zone) => sum + zone.copies, 0);
  return Math.max(0.03 * ideal, Math.min(2, (count + 1) / 2));
}

function keep(
  servers: readonly Server[],
  previous: Ring,
  copies: Copies,
  owners: Int32Array,
  ideals: Float64Array,
): Before {
  const indexById = new Map(servers.map((server, index) => [server.id, index]));
  const held = new Uint8Array(previous.partitions * servers.length);
  const lists = previous.preferenceLists(copies);
  let forced = 0;
  for (let partition = 0; partition < previous.partitions; partition++) {
    for (const { id } of lists.of(partition)) {
      const server = indexById.get(id);
      if (server === undefined) forced++;
      else held[partition * servers.length + server] = 1;
    }
  }
  const idealBefore = idealsOf(previous.servers, previous.partitions, copies);
  const earlier = new Map(previous.servers.map((server, i) => [server.id, { server, ideal: idealBefore[i] ?? 0 }]));
  let increase = 0;
  let gained = 0;
  const gains = Uint8Array.from(servers, (server, i) => {
    const was = earlier.get(server.id);
    const more = Math.max(0, (ideals[i] ?? 0) - (was?.ideal ?? 0));
    const gainer = was === undefined || server.weight > was.server.weight;
    increase += more;
    if (gainer) gained += more;
    return gainer ? 1 : 0;
  });
  const count = zoneCounts(copies).reduce((sum, zone) => sum + zone.copies, 0);
  const spare = Math.max(1.05 * increase, increase + count) - forced - gained;
  const budget = gains.includes(1) && forced === 0 ? 0.025 * gained : spare;
  return { owners, held, forced, gains, budget: Math.max(0, Math.floor(budget)) };
}

function ruleOf(servers: readonly Server[], copies: Copies, quotas: PrimaryQuotas): SpreadRule {
  return spreadRule(servers, copies, (index) => (quotas.quota[index] ?? 0) > 0);
}

function isSame(some: readonly Server[], others: readonly Server[]): boolean {
  const text = (server: Server): string =>
    JSON.stringify([server.id, server.weight, server.rack ?? null, server.dataCentre ?? null]);
  return some.length === others.length && some.every((server, i) => text(server) === text(others[i] ?? server));
}
