/**
 * The format of datagrams. Without a secret, a datagram is the JSON of an {@link Envelope}. With one, it is
 *
 *     the byte 1 | 16 random bytes | the JSON, encrypted with AES-256-GCM | the tag of 16 bytes
 *
 * The key is the HMAC-SHA-256 of the first 17 bytes under the secret. So each datagram has a key of its own, and a
 * cluster cannot use up the nonces of one key.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import type { GossipMessage } from '../messages/gossip-message.ts';
import { parseAnnouncement } from './announcement.ts';
import type { MemberWarning } from './member-events.ts';
import { ReplayGuard } from './replay-guard.ts';

/** This size leaves room for the headers of IP, UDP and a tunnel in an Ethernet frame. */
const maxDatagramBytes = 1400;
const sealedMark = 1;
const headBytes = 17;
const tagBytes = 16;
const nonce = new Uint8Array(12);

interface Envelope {
  readonly from: string;
  /** A random id that changes each time the sender starts. */
  readonly run: string;
  /** The number of this datagram within the sender's `run`. */
  readonly sequence: number;
  /** Only the addresses in the message are checked here. The gossiper checks the rest. */
  readonly message: GossipMessage;
}

export type Decoded =
  | { readonly outcome: 'message'; readonly from: string; readonly message: GossipMessage }
  /** This member sent the datagram to itself, because it is one of its own seeds. */
  | { readonly outcome: 'own' }
  | { readonly outcome: 'refused'; readonly code: MemberWarning['code']; readonly detail: string };

/** Encodes and decodes the datagrams of one member. */
export class Datagrams {
  readonly #id: string;
  readonly #secret: Buffer | undefined;
  readonly #run = randomBytes(9).toString('base64url');
  readonly #replays = new ReplayGuard();
  #sequence = 0;

  constructor(id: string, secret: Buffer | undefined) {
    this.#id = id;
    this.#secret = secret;
  }

  /** The JSON size, in bytes, of the largest message that fits into a datagram. */
  get maxMessageBytes(): number {
    const envelope = { from: this.#id, run: this.#run, sequence: Number.MAX_SAFE_INTEGER, message: 0 };
    return maxDatagramBytes - headBytes - tagBytes - Buffer.byteLength(JSON.stringify(envelope));
  }

  encode(message: GossipMessage): Buffer {
    this.#sequence += 1;
    const envelope: Envelope = { from: this.#id, run: this.#run, sequence: this.#sequence, message };
    const json = Buffer.from(JSON.stringify(envelope));
    return this.#secret === undefined ? json : seal(json, this.#secret);
  }

  /** Never throws. With a secret, the datagram is authenticated before it is parsed. */
  decode(datagram: Buffer): Decoded {
    const isSealed = datagram[0] === sealedMark;
    if (isSealed !== (this.#secret !== undefined)) {
      return refused(
        'unauthenticated',
        isSealed ? 'it is encrypted, and this member has no secret' : 'it is not encrypted',
      );
    }
    const json = this.#secret === undefined ? datagram : unseal(datagram, this.#secret);
    if (json === undefined) return refused('unauthenticated', 'it was encrypted with another secret, or is corrupted');
    const envelope = parseEnvelope(json);
    if (envelope === undefined) return refused('malformed', 'it is not a gossip message');
    const { from, run, sequence, message } = envelope;
    if (run === this.#run) return { outcome: 'own' };
    if (isSealed && !this.#replays.accepts(run, sequence))
      return refused('replayed', 'it is a duplicate, or is too old');
    if (hasUnusableAddress(message)) return refused('malformed', 'the address or metadata of a member is invalid');
    return { outcome: 'message', from, message };
  }
}

function refused(code: MemberWarning['code'], detail: string): Decoded {
  return { outcome: 'refused', code, detail };
}

function parseEnvelope(json: Buffer): Envelope | undefined {
  try {
    const envelope = JSON.parse(json.toString()) as Envelope;
    return typeof envelope.run === 'string' && Number.isSafeInteger(envelope.sequence) ? envelope : undefined;
  } catch {
    return undefined;
  }
}

function hasUnusableAddress(message: unknown): boolean {
  const { states } = (message ?? {}) as { readonly states?: unknown };
  if (!Array.isArray(states)) return false;
  return states.some((state: { readonly address?: unknown } | null) => {
    return typeof state?.address !== 'string' || parseAnnouncement(state.address) === undefined;
  });
}

function keyOf(head: Buffer, secret: Buffer): Buffer {
  return createHmac('sha256', secret).update(head).digest();
}

function seal(json: Buffer, secret: Buffer): Buffer {
  const head = randomBytes(headBytes).fill(sealedMark, 0, 1);
  const cipher = createCipheriv('aes-256-gcm', keyOf(head, secret), nonce);
  return Buffer.concat([head, cipher.update(json), cipher.final(), cipher.getAuthTag()]);
}

function unseal(datagram: Buffer, secret: Buffer): Buffer | undefined {
  if (datagram.length < headBytes + tagBytes) return undefined;
  const decipher = createDecipheriv('aes-256-gcm', keyOf(datagram.subarray(0, headBytes), secret), nonce);
  decipher.setAuthTag(datagram.subarray(-tagBytes));
  try {
    return Buffer.concat([decipher.update(datagram.subarray(headBytes, -tagBytes)), decipher.final()]);
  } catch {
    return undefined;
  }
}
