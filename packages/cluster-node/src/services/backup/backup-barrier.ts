/**
 * Copies of the storage of all members, as of one moment. Whoever makes a backup has all members hold back the writes of clients, then
 * has each of them copied, and then lets the writes go on. So a copied write began before the first copy, and whatever it may follow
 * from was acknowledged by then: the copies have that too.
 */
import type { StorageEngine } from '@kv/lsm-storage/core';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { Timer } from '../../base/ports.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';

interface BackupBarrierParts extends Uses<'engine' | 'failures' | 'hlc' | 'timers'> {
  readonly clocks: MemberClocks;
}

/** A backup waits for the verification, so it reads faster than the engine does by default. */
const verifiedBytesPerSecond = 256 * 1024 * 1024;

export interface CopyUnderWay {
  /**
   * Resolves when the content of the copy is certain: writes may go on then. The result is in milliseconds since 1970: no write in the copy
   * has a later stamp, and every write that this member stamps from then on has one.
   */
  readonly decided: Promise<number>;
  /** The number of the last write in it, by which the log goes on. */
  readonly complete: Promise<number>;
}

export class BackupBarrier {
  readonly #parts: BackupBarrierParts;
  /** Writes that begin when they may. `undefined`: none is held back. */
  #waiting: (() => void)[] | undefined;
  #limit: Timer | undefined;
  #verifying: Promise<string[]> | undefined;

  constructor(parts: BackupBarrierParts) {
    this.#parts = parts;
  }

  /**
   * Whether writes are held back. No hint and no deletion is forgotten meanwhile: the member that has the write too may have got it only
   * after its copy was made.
   */
  get areHeld(): boolean {
    return this.#waiting !== undefined;
  }

  /** Holds writes back, for this time at most. What is in memory is flushed before, so that a copy is made soon after. */
  async hold(forMs: number): Promise<void> {
    await this.#parts.engine.flush();
    this.release();
    this.#waiting = [];
    this.#limit = this.#parts.timers.set(forMs, () => this.release());
  }

  /** Makes the folder `checkpoints/<name>` with all that is written. It shares its files with the storage. */
  make(name: string): CopyUnderWay {
    let decide = (): void => undefined;
    const isDecided = new Promise<void>((resolve) => (decide = resolve));
    // Damage must not fail the copy: the other members may have the damaged keys. See `verify`.
    const options = { verify: false, decided: decide };
    const complete = this.#parts.engine.checkpoint(name, options).then(({ sequence }) => sequence);
    const decided = Promise.race([isDecided, complete]).then(() => {
      const { stampedMs: ms } = this;
      this.#parts.hlc.merge({ ms: ms + 1, counter: 0 });
      return ms;
    });
    return { decided, complete };
  }

  /**
   * Checks every block of the storage, whose files a copy shares, and hands damaged files to the healer. Calls that overlap share one pass.
   * @returns a sentence for each damaged file
   */
  verify(): Promise<string[]> {
    const { engine, failures } = this.#parts;
    this.#verifying ??= engine
      .verify({ bytesPerSecond: verifiedBytesPerSecond })
      .then(({ damage }) => {
        for (const error of damage) failures.readFailed(error);
        return damage.map(({ message }) => message);
      })
      .finally(() => (this.#verifying = undefined));
    return this.#verifying;
  }

  /**
   * Milliseconds since 1970: no stamp that this member has heard of is later. After a clock was wrong, stamps can be ahead of all clocks
   * for a long time. This time never goes back.
   */
  get stampedMs(): number {
    return this.#parts.clocks.outgoingStamp().ms;
  }

  /** What is written later. */
  get log(): StorageEngine['keptLog'] {
    return this.#parts.engine.keptLog;
  }

  /** Lets writes go on. False: they do already, since the time was over. */
  release(): boolean {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    this.#limit?.cancel();
    for (const begin of waiting ?? []) begin();
    return waiting !== undefined;
  }

  /** Whether the write has to wait. It begins later by itself then. */
  delay(write: () => void, refused: Refused): boolean {
    this.#waiting?.push(() => {
      try {
        write();
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        refused(error);
      }
    });
    return this.areHeld;
  }
}
