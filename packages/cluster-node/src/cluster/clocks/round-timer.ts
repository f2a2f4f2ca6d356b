/** How long a round takes lately, from the requests to the answers: by it proposers pause that were outbid. */
const firstGuessMs = 4;
const minMs = 1;
const maxMs = 250;
/** Of the last round, in the average. */
const weight = 0.2;

export class RoundTimer {
  roundMs: number = firstGuessMs;

  record(ms: number): void {
    const bounded = Math.min(maxMs, Math.max(minMs, ms));
    this.roundMs += weight * (bounded - this.roundMs);
  }
}
