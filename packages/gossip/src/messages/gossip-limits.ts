/**
 * The limits of a gossip message. They belong to the protocol and are not options: a member with a lower limit would
 * refuse valid messages from one with a higher limit. Codecs check the same numbers before they allocate.
 */
export const gossipLimits = {
  /** The maximum number of UTF-8 bytes in a member id or a cluster id. */
  idBytes: 64,
  /** The maximum number of UTF-8 bytes in an address. */
  addressBytes: 255,
  /** The maximum number of digests in one message. A larger table is sent in random samples. */
  digests: 256,
  /** The maximum number of states in one message. */
  states: 256,
  /** The maximum number of groups in a summary. */
  summary: 64,
  /** The maximum number of heartbeat digits in one group of a summary. */
  digits: 1024,
  /** The maximum number of suspected members named in one message. */
  suspects: 64,
  /** The maximum number of forgotten members, and separately of expired members. Beyond this, the oldest entry is dropped. */
  tombstones: 4096,
  /**
   * The maximum rise of a heartbeat at once. This is 136 years at one heartbeat a second, so only corruption or an attack
   * exceeds it.
   */
  heartbeatJump: 4_294_967_296,
} as const;
