/**
 * Runs the writes to one record or job in call order, one at a time. The client's own order is not enough: a write is
 * a read and a conditional commit, and a later write could commit while an earlier one validates or retries.
 */
import type { KvClient, KvError } from '@kv/client-sdk';
import { checkId } from '../base/checks.ts';
import { CollectionError, isCollectionError, isKvError, messageOf, quote } from '../base/errors.ts';
import type { Ports } from '../base/ports.ts';

/** Consecutive writes to one id that the cluster has failed, or that have lost to other programs. */
interface Stall {
  readonly lastError: unknown;
  /** When the first of these writes began, in monotonic milliseconds. */
  readonly since: number;
}

/** For each id with unfinished writes, the end of the last one. These promises never reject. */
type Tails = Map<string, Promise<Stall | undefined>>;

/** The order also holds if a program opens a database twice with one client. */
const tailsByClient = new WeakMap<KvClient, Tails>();

export class WriteOrder {
  readonly #tails: Tails;
  readonly #database: string;
  readonly #clock: Ports['clock'];
  readonly #timeoutMs: number;

  constructor(client: KvClient, database: string, clock: Ports['clock'], timeoutMs: number) {
    this.#tails = tailsByClient.get(client) ?? (new Map() as Tails);
    tailsByClient.set(client, this.#tails);
    this.#database = database;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Runs the write after all earlier writes to this id have ended. It waits as long as they make progress. If they
   * keep failing for the database's timeout, it fails without running, so that their timeouts do not add up.
   */
  async run<Result>(collection: string, id: string, write: () => Promise<Result>): Promise<Result> {
    checkId(id);
    const key = `${this.#database}/${collection}/${id}`;
    const calledAt = this.#clock.monotonicMs();
    const earlier = this.#tails.get(key);
    let resolveTail!: (stall: Stall | undefined) => void;
    const tail = new Promise<Stall | undefined>((resolve) => (resolveTail = resolve));
    this.#tails.set(key, tail);
    const end = (stall: Stall | undefined): void => {
      if (this.#tails.get(key) === tail) this.#tails.delete(key);
      resolveTail(stall);
    };

    const stall = earlier && (await earlier);
    const startedAt = this.#clock.monotonicMs();
    if (stall !== undefined && startedAt - Math.max(calledAt, stall.since) >= this.#timeoutMs) {
      end(stall);
      throw notSent(collection, id, stall.lastError);
    }
    try {
      const result = await write();
      end(undefined);
      return result;
    } catch (error) {
      const isStalled = isKvError(error) || isCollectionError(error, 'CONTENDED');
      end(isStalled ? { lastError: error, since: stall?.since ?? startedAt } : undefined);
      throw error;
    }
  }
}

function notSent(collection: string, id: string, cause: unknown): Error {
  const reason = `earlier writes to ${quote(id)} of ${collection} kept failing`;
  const message = `${reason}, so this one was not sent: ${messageOf(cause)}`;
  if (!isKvError(cause)) return new CollectionError('CONTENDED', message, { collection, id, cause });
  // This package imports only types of the client.
  const ClientError = cause.constructor as typeof KvError;
  return new ClientError(cause.outcome === 'unknown' ? 'TIMEOUT' : cause.code, message, { outcome: 'rejected', cause });
}
