/**
 * Reads the proposer's own copy of a register before a prepare. The prepare names the copy's ballot, and acceptors with
 * the same ballot neither read nor send their value: one ballot always stands for the same value.
 */
import type { Accepted } from '@kv/quorum';
import type { RegisterQuery, RegisterValue } from '@kv/wire';
import type { Timer } from '../../base/ports.ts';
import type { StrongDependencies, StrongRequest } from './dependencies.ts';

/** The minimum wait for the read. A shorter delay may be a pause of this process rather than a slow disk. */
export const minWaitMs = 20;

export class OwnCopy {
  /** Undefined if this member has no value, or could not read it in time. It never changes after {@link whenRead}. */
  accepted: Accepted<RegisterValue> | undefined;
  /** The callbacks that wait for the read. Undefined once the read has ended. */
  #waiting: (() => void)[] | undefined = [];
  readonly #timer: Timer | undefined;

  /** @param roundMs how long the owners usually take. A slow disk delays the round by no more than that. */
  constructor(
    { peers, self, timers }: Pick<StrongDependencies, 'peers' | 'self' | 'timers'>,
    { plan: { epoch, recordKey }, deadline, origin }: StrongRequest,
    roundMs: number,
  ) {
    const { partition, keyspaceId, key } = recordKey;
    peers.ask<RegisterQuery>({
      to: self,
      keyspaceId,
      epoch,
      deadline,
      origin,
      message: { type: 'register-query', partition, key, want: 'value' },
      answered: ({ accepted }) => this.#end(accepted?.value && { ballot: accepted.ballot, value: accepted.value }),
      failed: () => this.#end(),
    });
    if (this.#waiting !== undefined) this.#timer = timers.set(Math.max(minWaitMs, roundMs), () => this.#end());
  }

  whenRead(next: () => void): void {
    if (this.#waiting === undefined) next();
    else this.#waiting.push(next);
  }

  #end(accepted?: Accepted<RegisterValue>): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    this.#waiting = undefined;
    this.#timer?.cancel();
    this.accepted = accepted;
    for (const next of waiting) next();
  }
}
