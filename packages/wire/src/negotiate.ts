/** What two ends that said hello to each other will speak. Both reach the same answer without another message. */
import { WireError } from './errors.ts';
import type { Hello } from './messages/hello.ts';

/** Protocol versions that this package speaks, both ends included. */
export const lowestProtocol = 1;
export const highestProtocol = 1;

/**
 * Bits of a hello's `features`. Frozen: never change or reuse one.
 * `deadlines`: a node takes the deadline of a value in a put or a change, and tells clients its clock (`clockIn`).
 * `mortalSiblings`: a node stores siblings with a time to live, and lists the keys of a keyspace with siblings.
 * `lives`: a node takes the message `lives`.
 * `increments`: a node adds to numbers in strong keyspaces, and makes changes that other nodes hand on to it.
 * `sparseScans`: a node takes `deadBy` in a `replica-scan`, and says that its tree differs where it has lost something of a range.
 * `elastic`: a node reads a topology with parts, and takes the messages by which copies move.
 * `shortRegisters`: a node reads registers in their short form.
 * `spreads`: a node takes `spread` in a `topology-request`.
 * `traceStates`: a node takes `tracestate` in a `traced`.
 * `sums`: a node reads registers that remember the sums of additions, and takes an addition with a time to live.
 * `traces`: a node takes requests that belong to a trace.
 * `centres`: a node knows levels and copies by data centre, and hands a write on to other members.
 * `allSparseScans`: a node takes `deadBy` also in strong keyspaces and in those with siblings.
 * `siblingRetries`: a node takes `retry` in a `put-sibling`.
 * `backgroundRequests`: a node takes `background` in `replica-write`, `replica-read` and `register-query`.
 * `founding`: a node names the founding id of its cluster in the `authentication` of its hello, if it knows it.
 */
export const features = {
  deadlines: 1,
  mortalSiblings: 2,
  lives: 4,
  increments: 8,
  sparseScans: 16,
  elastic: 256,
  shortRegisters: 512,
  sums: 65_536,
  spreads: 131_072,
  traceStates: 262_144,
  siblingRetries: 524_288,
  traces: 1024,
  centres: 2048,
  allSparseScans: 4096,
  backgroundRequests: 8192,
  founding: 1_048_576,
} as const;

/** What of a hello is negotiated. */
export type Offer = Pick<Hello, 'lowestProtocol' | 'highestProtocol' | 'features' | 'codecs'>;

export interface Agreement {
  /** The highest version that both speak. */
  readonly protocol: number;
  /** Bits that both set. */
  readonly features: number;
  /** Value codecs that both named, ascending. */
  readonly codecs: readonly number[];
}

/** @throws WireError UNSUPPORTED_VERSION, naming both ranges, where no protocol version is in both */
export function negotiate(mine: Offer, theirs: Offer): Agreement {
  const protocol = Math.min(mine.highestProtocol, theirs.highestProtocol);
  const needed = Math.max(mine.lowestProtocol, theirs.lowestProtocol);
  if (protocol < needed) {
    const found = `needed a protocol version that both speak: ${range(mine)} here, got ${range(theirs)} there`;
    // Both ends show this message, so it names the older program by its versions.
    const older = mine.highestProtocol < needed ? mine : theirs;
    const remedy = `Upgrade the program that speaks ${range(older)} to a release that speaks version ${needed}`;
    throw new WireError('UNSUPPORTED_VERSION', `${found}. ${remedy}`);
  }
  return {
    protocol,
    features: (mine.features & theirs.features) >>> 0,
    codecs: [...new Set(mine.codecs)].filter((codec) => theirs.codecs.includes(codec)).sort((a, b) => a - b),
  };
}

function range(offer: Offer): string {
  return `${offer.lowestProtocol} to ${offer.highestProtocol}`;
}
