/** Compares the figures of the second half of a run with those of the first. */
import type { Violation } from '../history/history.ts';
import { cacheBytes, memtableBytes, partitions } from './draw.ts';

export type Unit = 'bytes' | 'files' | 'entries';

export interface Figure {
  readonly unit: Unit;
  readonly value: number;
  /** If the value is a sum: its largest part. */
  readonly largest?: number;
}

/** The figures by name. A figure that is missing was not measured. */
export type Figures = ReadonlyMap<string, Figure>;

/** A figure that grows steadily from 0 doubles in the second half. One that only varies stays within this factor, plus the slack. */
const maxFactor = 1.25;
const slack: Readonly<Record<Unit, number>> = { bytes: 128, files: 4, entries: 12 };

/** After each round, a founder holds all ranges of the three lasting keyspaces. */
const heldRanges = 3 * partitions;
/** The key and the value of an `IncomingRangeRecord`. */
const incomingRangeBytes = 18;

interface NamedBound {
  readonly figure: RegExp;
  readonly max: number;
  /** True if the bound applies to the whole figure, and not to each of its parts. */
  readonly isTotal?: true;
  readonly of: string;
}

/** The figures that may grow, each up to a limit of the product. */
const namedBounds: readonly NamedBound[] = [
  {
    figure: / former$|Membership\.#former$/,
    max: 1024,
    of: 'the former members in the topology, which still get replies',
  },
  { figure: /Tombstones\.#byId$/, max: 4096, of: 'the members that gossip must not learn again' },
  { figure: /RecentWrites\.#facts\b/, max: 4096, of: 'the latest writes of siblings, whose retries a node recognises' },
  { figure: / (removed|awaited)$/, max: 256, of: 'the members in the topology that healing has removed' },
  { figure: /: .* changes$/, max: 16, of: 'the ids of the last changes in the topology' },
  { figure: /KeyspaceHistory\.#changes\b/, max: 256, of: 'the last changes of keyspaces' },
  {
    figure: /: (PartitionPlans|SharedRanges|PreferenceLists)\./,
    max: 16,
    of: 'the partitions or keyspaces of a topology',
  },
  // Each cache of a node holds the topology of its last use. A ring has a list of three owners for each partition.
  { figure: /: Placement\.owners$/, max: 8 * (1 + 3) * partitions, isTotal: true, of: 'eight rings in the caches' },
  // These earlier topologies may have moves.
  {
    figure: /RingTopology\.(state (moving|owners)|#placed( owners)?)$/,
    max: 32,
    of: 'the ranges of a topology that can move',
  },
  // A founder gains a record for each range that it hands over and receives again. So the count rises until every range has a record.
  { figure: /IncomingRanges\.#records$/, max: heldRanges, of: 'the ranges that a node holds' },
  { figure: /^the taking records$/, max: heldRanges * incomingRangeBytes, of: 'the ranges that a node holds' },
  { figure: /JournalTail\.#entries$/, max: cacheBytes / 32 / 240, of: 'the last entries of a journal' },
  {
    figure: /: (History|SlowRequests|Window)\.|#ownReport\b/,
    max: 256,
    of: 'the periods and samples of recent activity',
  },
  { figure: /^an engine:/, max: (memtableBytes + cacheBytes) / 64, of: 'the memtable and the cache' },
];

export function checkGrowth(first: Figures, second: Figures): Violation[] {
  return [...second].flatMap(([name, { unit, value, largest = value }]) => {
    // A bundler numbers the classes that have the same name.
    const nameInSource = name.replaceAll(/\$\d+/g, '');
    const bound = namedBounds.find(({ figure }) => figure.test(nameInSource));
    if (bound !== undefined) {
      const bounded = bound.isTotal ? value : largest;
      const message = `${name}: ${bounded} ${unit} exceed the bound of ${bound.max} for ${bound.of}`;
      return bounded > bound.max ? { check: 'stays-bounded', operations: [], message } : [];
    }
    const before = first.get(name)?.value;
    if (before === undefined || value <= maxFactor * before + slack[unit]) return [];
    const message = `${name}: ${before} ${unit} in the first half, and ${value} in the second`;
    return { check: 'stays-bounded', operations: [], message };
  });
}
