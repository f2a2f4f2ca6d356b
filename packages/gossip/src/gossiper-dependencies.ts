import type { GossipMessage } from './messages/gossip-message.ts';
import type { Random } from './random.ts';

export interface GossiperDependencies {
  readonly random: Random;
  /**
   * Returns true if an unknown id may become a member, for clusters that keep a list of members. The result must follow changes
   * to that list. Default: all ids.
   */
  readonly admits?: ((id: string) => boolean) | undefined;
  /**
   * Returns true if the member should get a compact summary of the table instead of digests. The transport must then carry the
   * field `summary`. Default: no member gets summaries.
   */
  readonly readsSummaries?: ((id: string) => boolean) | undefined;
  /** The bytes that a message takes in the transport, for the option `maxMessageBytes`. Default: its size as JSON. */
  readonly sizeOf?: ((message: GossipMessage) => number) | undefined;
}
