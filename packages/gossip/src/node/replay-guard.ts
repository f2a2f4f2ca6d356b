/** How many sequence numbers a datagram may lag behind the sender's newest datagram and still be accepted. */
const windowSize = 1024;
/** Beyond this number, the sender that has been silent for longest is forgotten. */
const maxSenders = 4096;

/** Accepts each sequence number of a sender once, with the sliding window of IPsec (RFC 4303). It needs no clock. */
export class ReplayGuard {
  /** The window of each sender, least recently used first. Bit n of `seen` is set if sequence number `highest - n` was accepted. */
  readonly #windows = new Map<string, { readonly highest: number; readonly seen: bigint }>();

  /** Returns false if the sequence number was accepted before, or is older than the window. */
  accepts(sender: string, sequence: number): boolean {
    const { highest, seen } = this.#windows.get(sender) ?? { highest: sequence, seen: 0n };
    const lag = Math.max(0, highest - sequence);
    if (lag >= windowSize) return false;
    const lead = Math.min(windowSize, Math.max(0, sequence - highest));
    const moved = BigInt.asUintN(windowSize, seen << BigInt(lead));
    const bit = 1n << BigInt(lag);
    if ((moved & bit) !== 0n) return false;
    this.#windows.delete(sender);
    this.#windows.set(sender, { highest: Math.max(highest, sequence), seen: moved | bit });
    const [oldest] = this.#windows.keys();
    if (oldest !== undefined && this.#windows.size > maxSenders) this.#windows.delete(oldest);
    return true;
  }
}
