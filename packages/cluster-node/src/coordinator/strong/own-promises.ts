/**
 * Decides when a round prepares only at this member, and sends conditional accepts to the other owners (see the option `own` of
 * `RegisterOperation`). That is always safe. But it depends on this member's disk, and a round that fails cannot tell whether it has changed
 * the key. So it is used only while all three owners are well.
 */
import type { Ballot } from '@kv/quorum';
import type { RegisterValue, Sleeper } from '@kv/wire';
import { lookAgainMs } from '../../cluster/calls/responsiveness.ts';
import { isDependable } from '../../cluster/calls/usable-owners.ts';
import type { AskVoter } from '../../cluster/consensus/register-driver.ts';
import type { StrongDependencies } from './dependencies.ts';
import { minWaitMs } from './own-copy.ts';
import type { Round } from './round.ts';
import type { SpareVoters } from './spare-voters.ts';

/** The first release that reads conditional accepts. */
const firstRelease = 13;
/** A promise may wait for a sync that has begun, and for its own. */
const roundsPerPromise = 2;
/** The wait for the own promise takes at most this share of the remaining time, because a prepare and an accept may follow. */
const waitShare = 1 / 3;

export class OwnPromises {
  readonly #dependencies: StrongDependencies;
  readonly #rounds: { readonly roundMs: number };
  readonly #voters: SpareVoters;
  /** The number of promises that this member's disk still owes, although their rounds have stopped waiting. */
  #overdue = 0;

  constructor(dependencies: StrongDependencies, rounds: { readonly roundMs: number }, voters: SpareVoters) {
    this.#dependencies = dependencies;
    this.#rounds = rounds;
    this.#voters = voters;
  }

  /**
   * True if the round should prepare only at this member, which must be an owner.
   * @param ballot about as high as the ballot of the round
   */
  suffice({ batch, plan: { replicas, receiver } }: Round, ballot: Ballot): boolean {
    const { ceiling, failures } = this.#dependencies;
    if (replicas.length !== 3 || receiver !== undefined) return false;
    // Reads and repair need a round because the copies differ.
    if (batch.some(({ job }) => job.forMajority === undefined)) return false;
    // After an idle time each owner must raise its ceiling first. A prepare lets them do that at the same time.
    if (!ceiling.covers(ballot)) return false;
    if (this.#overdue > 0 || failures.freeSpace.isShort) return false;
    return replicas.every((owner) => this.#isWell(owner)) && !this.#voters.hasStraggler(replicas);
  }

  /**
   * Wraps the function that sends the prepare to this member, so that it fails if the disk is slow. The round then asks all owners.
   * @param deadline of the round, in monotonic milliseconds
   */
  limitWait(ask: AskVoter<RegisterValue>, deadline: number): AskVoter<RegisterValue> {
    const { alarm, clock, responsiveness } = this.#dependencies;
    return (self, answered, failed) => {
      const now = clock.monotonicMs();
      const lateMs = responsiveness.timeoutFor(self, Math.max(minWaitMs, roundsPerPromise * this.#rounds.roundMs), 1);
      let isOverdue = false;
      const wake = (): void => {
        alarm.delete(late);
        isOverdue = true;
        this.#overdue += 1;
        failed();
      };
      const late: Sleeper = { operationId: 0, wakesAt: now + Math.min(lateMs, waitShare * (deadline - now)), wake };
      const end = (report: () => void): void => {
        if (isOverdue) return void (this.#overdue -= 1);
        alarm.delete(late);
        report();
      };
      alarm.add(late);
      ask(
        self,
        (reply) => end(() => answered(reply)),
        () => end(failed),
      );
    };
  }

  /** An owner whose link was lost is not dependable, so a node that was rolled back has said hello again by now. */
  #isWell(owner: string): boolean {
    const { handshake, responsiveness } = this.#dependencies;
    if (!handshake.knowsRelease(owner, firstRelease) || responsiveness.isStarved(owner)) return false;
    return isDependable(this.#dependencies, owner, lookAgainMs);
  }
}
