/** Limits how long the schemas of a write may hold up the later writes to its id. A write that nobody waits for has no limit. */
import { CollectionError, quote } from '../base/errors.ts';
import type { Ports } from '../base/ports.ts';

/**
 * Waits for a schema of the write. If a later write is waiting when the schema has taken the database's timeout, it
 * rejects with CONTENDED: the write can no longer apply in order.
 * @param since when the schema began, in monotonic milliseconds. Default: now
 */
export type AwaitSchema = <Result>(validation: Promise<Result>, since?: number) => Promise<Result>;

/** For a write that no other waits for. */
export const unlimited: AwaitSchema = (validation) => validation;

interface Names {
  readonly collection: string;
  readonly id: string;
}

export class SchemaLimit {
  /** When a schema last exceeded its time, in monotonic milliseconds. */
  exceededAt: number | undefined;
  readonly awaitSchema: AwaitSchema;

  /** @param followed resolves once a later write waits */
  constructor({ clock, timers }: Ports, timeoutMs: number, followed: Promise<void>, names: Names) {
    this.awaitSchema = async (validation, since = clock.monotonicMs()) => {
      let timer: { cancel(): void } | undefined;
      let hasEnded = false;
      const exceeded = new Promise<never>((_, reject) => {
        const giveUp = (): void => {
          this.exceededAt = clock.monotonicMs();
          reject(schemaTooSlow(names, timeoutMs));
        };
        void followed.then(() => {
          if (!hasEnded) timer = timers.set(Math.max(0, since + timeoutMs - clock.monotonicMs()), giveUp);
        });
      });
      try {
        return await Promise.race([validation, exceeded]);
      } finally {
        hasEnded = true;
        timer?.cancel();
      }
    };
  }
}

function schemaTooSlow(names: Names, timeoutMs: number): CollectionError {
  const reason = `the schema of ${names.collection} did not answer within ${timeoutMs} ms`;
  const message = `${reason} while a later write to ${quote(names.id)} waited, so this write was not sent`;
  return new CollectionError('CONTENDED', message, names);
}
