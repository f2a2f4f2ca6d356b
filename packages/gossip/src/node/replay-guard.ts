/** How far a datagram may lag behind a later one of the same sender. */
const windowSize = 1024;
/** Beyond this number, the sender that has been silent for longest is forgotten. */
const maxSenders = 4096;

/** Accepts each sequence number of a sender once, with the sliding window of IPsec (RFC 4303). It needs no clock. */
export class ReplayGuard {
  /** Bit n of `seen` stands for the number `highest - n`. In order of the last use. */
  readonly #windows = new Map<string, { readonly highest: number; readonly seen: bigint }>();

  /** False if the number was accepted before, or is too old to tell. */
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
