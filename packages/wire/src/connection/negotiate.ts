/**
 * Derives the protocol version, features and codecs of a connection from its two hellos. Both ends reach the same
 * result without another message.
 */
import { WireError } from '../bytes/errors.ts';
import type { Hello } from '../messages/hello.ts';

/** The lowest protocol version that this package speaks. The highest one is {@link thisRelease}. */
export const lowestProtocol = 1;

/** The bits of a hello's `features` that are still tested. Frozen: never change or reuse a bit. */
export const features = {
  /** The `authentication` of a node's hello has the founding id of its cluster, if the node knows it. */
  founding: 1_048_576,
  /** Says that `highestProtocol` in the hello is the number of a release. So later releases need no bit of their own. */
  release10: 536_870_912,
} as const;

/** A node's hello sets every bit. If a bit were missing, clients of 0.10.0 would silently stop using its feature. */
export const allFeatures = 0x3fff_3fff;

/** The number of this release in a node's hello. Each release that adds a message or a field raises it by one. */
export const thisRelease = 13;

/** The oldest release whose nodes work with the nodes and clients of this one. */
export const oldestRelease = 12;

/** The release that a hello names: 10 for 0.10.0. It is 0 for earlier releases, which have only feature bits. */
export function releaseOf(hello: Pick<Hello, 'features' | 'highestProtocol'>): number {
  return (hello.features & features.release10) === 0 ? 0 : hello.highestProtocol;
}

/** The negotiated fields of a hello. */
export type Offer = Pick<Hello, 'lowestProtocol' | 'highestProtocol' | 'features' | 'codecs'>;

export interface Agreement {
  /** The highest protocol version that both sides speak. */
  readonly protocol: number;
  /** The feature bits that both sides set. */
  readonly features: number;
  /** The value codecs that both sides offer, in ascending order. */
  readonly codecs: readonly number[];
}

/** @throws WireError UNSUPPORTED_VERSION, naming both ranges, if they have no protocol version in common */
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
