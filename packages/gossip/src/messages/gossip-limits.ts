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
  /** Forgotten members remembered, and likewise expired ones; beyond it the oldest is dropped. */
  tombstones: 4096,
  /** How far a heartbeat may rise at once: 136 years of one a second, so only damage or malice exceeds it. */
  heartbeatJump: 4_294_967_296,
} as const;
