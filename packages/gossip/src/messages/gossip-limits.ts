/**
 * The limits of a gossip message. They belong to the protocol and are not options: a member with a lower limit would
 * refuse valid messages from one with a higher limit. Codecs check the same numbers before they allocate.
 */
export const gossipLimits = {
  /** Bytes of UTF-8 in a member id or a cluster id. */
  idBytes: 64,
  /** Bytes of UTF-8 in an address. */
  addressBytes: 255,
  /** Digests in one message. A larger table is sent in random samples. */
  digests: 256,
  /** States in one message. */
  states: 256,
  /** Groups in a summary. */
  summary: 64,
  /** Digits in one group of a summary. */
  digits: 1024,
  /** Suspected members named in one message. */
  suspects: 64,
  /** The maximum number of forgotten members, and separately of expired members. Beyond this, the oldest entry is dropped. */
  tombstones: 4096,
  /**
   * The maximum rise of a heartbeat at once. This is 136 years at one heartbeat a second, so only corruption or an attack
   * exceeds it.
   */
  heartbeatJump: 4_294_967_296,
} as const;
