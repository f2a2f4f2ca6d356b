/**
 * Finds the tokens of a hashed ring from its owner table. Every table that `ringOf` gets is tried, also those of
 * `allocate`, so this computes `vnodeToken` without a string for each virtual node, and does not sort.
 */
import { finishHash, mixBlocks } from './ring/hash.ts';
import type { Server } from './ring/server.ts';
import { tokenCount } from './ring/token.ts';

/** An owner table counts as that of a hashed ring only if the chance of an accidental match is below 2^-minEvidenceBits. */
const minEvidenceBits = 40;

const utf8 = /* @__PURE__ */ new TextEncoder();
const [numberSign, zero] = [0x23, 0x30];
/** The maximum length of the suffix of a virtual node's name: `#` and its number. */
const maxSuffixBytes = 11;

/**
 * Returns the tokens of the hashed ring (with the default hash) that has exactly this owner table, or undefined if no ring has
 * it.
 * @param servers ordered by id
 */
export function hashedTokensOf(servers: readonly Server[], owners: Uint16Array): Uint32Array | undefined {
  const counts = new Uint32Array(servers.length);
  // `bits` is log2 of the number of distinct permutations of the owner table, which measures how unlikely an accidental match is.
  let bits = 0;
  for (let partition = 0; partition < owners.length; partition++) {
    const owner = owners[partition] ?? 0;
    const count = (counts[owner] ?? 0) + 1;
    counts[owner] = count;
    if (bits < minEvidenceBits) bits += Math.log2((partition + 1) / count);
  }
  if (bits < minEvidenceBits) return undefined;

  const placed = new OrderedTokens(owners.length);
  const name = new Uint8Array(3 * servers.reduce((most, { id }) => Math.max(most, id.length), 0) + maxSuffixBytes);
  servers.forEach(({ id }, server) => {
    const written = writeText(name, id);
    name[written] = numberSign;
    const shared = written & ~3;
    const prefix = mixBlocks(0, name, 0, shared);
    // A virtual node whose token collides with an earlier token is not in the owner table, so it does not count.
    for (let vnode = 0, missing = counts[server] ?? 0; missing > 0; vnode++) {
      const end = writeDigits(name, written + 1, vnode);
      const whole = end & ~3;
      if (placed.add(finishHash(mixBlocks(prefix, name, shared, whole), name, whole, end, end), server)) missing--;
    }
  });
  return placed.tokensIfOwnedBy(owners);
}

/** Writes the text as UTF-8, and returns the byte count. For a typical ASCII id, the loop is faster than calling the encoder. */
function writeText(bytes: Uint8Array, text: string): number {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code > 0x7f) return utf8.encodeInto(text, bytes).written;
    bytes[at] = code;
  }
  return text.length;
}

/** Writes the number in decimal, and returns the index after the last digit. */
function writeDigits(bytes: Uint8Array, start: number, number: number): number {
  let end = start + 1;
  for (let limit = 10; limit <= number; limit *= 10) end++;
  for (let at = end - 1, rest = number; at >= start; at--, rest = (rest / 10) | 0) bytes[at] = zero + (rest % 10);
  return end;
}

/** A hash table with linear probing that keeps evenly spread tokens in ascending order (Amble and Knuth 1974). */
class OrderedTokens {
  readonly #slotsPerToken: number;
  readonly #tokens: Uint32Array;
  /** The index of the server plus one; 0 in an empty slot. */
  readonly #servers: Uint16Array;

  constructor(capacity: number) {
    this.#slotsPerToken = (2 * capacity) / tokenCount;
    // The last third of the slots takes the overflow, so that probing never wraps around.
    this.#tokens = new Uint32Array(3 * capacity);
    this.#servers = new Uint16Array(3 * capacity);
  }

  /** Inserts the token. Returns false if the table already contains it. */
  add(token: number, server: number): boolean {
    const tokens = this.#tokens;
    const servers = this.#servers;
    let slot = Math.floor(token * this.#slotsPerToken);
    while (servers[slot] !== 0 && (tokens[slot] ?? 0) < token) slot++;
    if (servers[slot] !== 0 && tokens[slot] === token) return false;
    let free = slot;
    while (servers[free] !== 0) free++;
    for (; free > slot; free--) {
      tokens[free] = tokens[free - 1] ?? 0;
      servers[free] = servers[free - 1] ?? 0;
    }
    tokens[slot] = token;
    servers[slot] = server + 1;
    return true;
  }

  tokensIfOwnedBy(owners: Uint16Array): Uint32Array | undefined {
    let partition = 0;
    const fits = this.#servers.every((server) => server === 0 || server - 1 === owners[partition++]);
    return fits ? this.#tokens.filter((_, slot) => this.#servers[slot] !== 0) : undefined;
  }
}
