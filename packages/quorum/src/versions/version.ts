/**
 * A version identifies one write for ever, by the stamp of a hybrid logical clock and an actor of 16 bytes. Versions
 * are totally ordered, so replicas that have seen the same writes hold the same one, in whatever order they arrived. A
 * retried write carries the version of its first try, and is therefore the same write.
 */
import { invalid } from '../base/arguments.ts';
import { QuorumError } from '../base/errors.ts';
import { compareStamps, isStamp, maxStampCounter, maxStampMs, type Stamp } from './stamp.ts';

export interface Version extends Stamp {
  /** The issuer of the stamp: 16 bytes as 32 lowercase hexadecimal digits. It breaks ties between equal stamps. */
  readonly actor: string;
}

const textForm = /^([0-9a-f]{12})([0-9a-f]{4})-([0-9a-f]{32})$/;
const actorForm = /^[0-9a-f]{32}$/;

/** Negative when `a` loses against `b`, zero when they are the same write, positive when `a` wins. */
export function compareVersions(a: Version, b: Version): number {
  const order = compareStamps(a, b);
  if (order !== 0) return order;
  if (!hasActor(a) || !hasActor(b)) throw notAVersion(hasActor(a) ? b : a);
  if (a.actor === b.actor) return 0;
  return a.actor < b.actor ? -1 : a.actor > b.actor ? 1 : 0;
}

/**
 * Rejects a value that cannot be compared with versions. This is much cheaper than `isVersion`, which also checks the actor's
 * format.
 */
export function checkVersion(version: Version): void {
  if (!(version && version.ms >= -Infinity && version.counter >= -Infinity && hasActor(version)))
    throw notAVersion(version);
}

/** Checks that the actor is present. Without an actor, two writes with equal stamps would count as the same write. */
function hasActor({ actor }: Version): boolean {
  return actor !== undefined && actor !== null;
}

function notAVersion(given: unknown): Error {
  return invalid(
    'INVALID_VERSION',
    'a version must be { ms, counter, actor } (parseVersion reads the text form)',
    given,
  );
}

/** Returns the newer of two versions. `undefined` counts as older than every version. */
export function newerOf(a: Version | undefined, b: Version | undefined): Version | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareVersions(a, b) >= 0 ? a : b;
}

export function sameVersion(a: Version | undefined, b: Version | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return compareVersions(a, b) === 0;
}

/** True if the stamp and the actor fit the network and disk formats. */
export function isVersion(version: Version): boolean {
  return isStamp(version) && actorForm.test(version.actor);
}

/** The text form of ETags, receipts and logs: `<ms, 12 hex><counter, 4 hex>-<actor, 32 hex>`; its byte order is version order. */
export function formatVersion(version: Version): string {
  checkVersion(version);
  const { ms, counter, actor } = version;
  if (ms > maxStampMs || counter > maxStampCounter) {
    throw new QuorumError('INVALID_VERSION', `ms must fit 48 bits and counter 16, got ${ms} and ${counter}`);
  }
  const minutes = Math.floor(ms / 2 ** 16);
  if (minutes !== lastMinutes) [lastMinutes, lastDigits] = [minutes, hex(minutes, 8)];
  return `${lastDigits}${hexOf16(ms % 2 ** 16)}${hexOf16(counter)}-${actor}`;
}

/**
 * Caches the leading digits. Formatting a number is the main cost, and consecutive versions are usually from the same
 * minute.
 */
let lastMinutes = 0;
let lastDigits = hex(0, 8);
const byteDigits = Array.from({ length: 256 }, (_, byte) => hex(byte, 2));

function hexOf16(value: number): string {
  return `${byteDigits[value >>> 8]}${byteDigits[value & 0xff]}`;
}

/** @throws QuorumError INVALID_VERSION when `text` was not made by {@link formatVersion}. */
export function parseVersion(text: string): Version {
  const match = textForm.exec(text);
  if (match === null) {
    throw new QuorumError('INVALID_VERSION', `a version must be <16 hex>-<32 hex>, got ${JSON.stringify(text)}`);
  }
  const [, ms = '', counter = '', actor = ''] = match;
  return { ms: Number.parseInt(ms, 16), counter: Number.parseInt(counter, 16), actor };
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}
