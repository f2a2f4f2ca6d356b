/** Opens a database: stores its declaration in the catalog, and combines the calls of its parts. */
import type { KvClient, TemporalDuration } from '@kv/client-sdk';
import { checkDuration, checkName, checkOptions, checkType } from './base/checks.ts';
import { CollectionError, quote } from './base/errors.ts';
import { checkPorts, maxDelayMs, type Ports } from './base/ports.ts';
import { resultKey } from './format/keys.ts';
import { fromJson, toJson } from './format/values.ts';
import type { Attempt } from './store/attempt.ts';
import type { CatalogParts, CatalogState } from './store/catalog.ts';
import { ensureKeyspace } from './store/keyspace.ts';
import type { Part, Problem, RepairReport } from './store/part.ts';
import { Store } from './store/store.ts';
import { transact } from './store/transact.ts';

/** The parts of a database, by their names. */
export type Declaration = Readonly<Record<string, Part>>;

export interface DatabaseOptions {
  /**
   * How long a transaction is retried after conflicts, and how long a query waits for a new index, in milliseconds.
   * Default 10,000.
   */
  readonly timeoutMs?: number | TemporalDuration | undefined;
  /**
   * Gets the errors that no call throws: those of jobs, of workers, of filling new indexes, and of records that a page
   * leaves out. Default: `console.error`.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
  /**
   * How long a consumer of `changes` may stay away, in milliseconds; at least 1000. It is a setting of the keyspace, which
   * this option raises and never lowers. Default: unchanged, and a new database keeps no changes.
   */
  readonly changesKeptMs?: number | TemporalDuration | undefined;
  /** Replaces the clock, the timers and the randomness, for a simulator. */
  readonly ports?: Ports | undefined;
}

export interface TransactionOptions {
  /** For a day after a transaction with this key has committed, later ones return its result, and do not run. */
  readonly idempotencyKey?: string | undefined;
  /** Default: that of the database. If given, the transaction can fail with `BUSY` once earlier calls have queued for half this time (at least 1 s). */
  readonly timeoutMs?: number | TemporalDuration | undefined;
}

/** The argument of a transaction's function. Its reads see its writes. */
export type Transaction<Parts extends Declaration> = {
  readonly [Name in keyof Parts]: Parts[Name] extends Part<unknown, infer Calls> ? Calls : never;
};

export type Database<Parts extends Declaration> = DatabaseCalls<Parts> &
  Omit<UpkeepCalls<Parts>, keyof Parts> & {
    readonly [Name in keyof Parts]: Parts[Name] extends Part<infer Calls> ? Calls : never;
  };

interface DatabaseCalls<Parts extends Declaration> extends AsyncDisposable {
  /**
   * Makes all writes of the function or none, and only if nothing that it has read has changed. Otherwise it runs the
   * function again, so the function must have no other effects.
   * @throws what the function throws; CollectionError; KvError, whose `outcome` may be `unknown`
   */
  transaction<Result>(
    run: (tx: Transaction<Parts>) => Result | Promise<Result>,
    options?: TransactionOptions,
  ): Promise<Result>;
  /** Waits until all declared indexes are complete. @throws CollectionError INDEX_NOT_READY, naming the records that prevent it; OUTDATED */
  ready(): Promise<void>;
  /** Waits for {@link ready}, and compares all records with their indexes. Other programs may write meanwhile. */
  verify(): Promise<Problem[]>;
  /** Stops the workers and the work on indexes, and waits for running jobs. It leaves the client open. */
  close(): Promise<void>;
}

/** A collection, counters or a queue may have the name of one of these methods, and then hides it. */
interface UpkeepCalls<Parts extends Declaration> {
  /**
   * Drops an index that this program no longer declares, and removes its entries in the background. Returns false if the
   * collection has no such index. Running programs that declare it can no longer query it, nor write if it is unique.
   * @throws CollectionError INVALID_ARGUMENT, OUTDATED; KvError
   */
  dropIndex(collection: keyof Parts & string, index: string): Promise<boolean>;
  /**
   * Rebuilds the indexes from the records: adds missing entries, and removes stray ones. Other programs may write meanwhile.
   * If it is interrupted, a call within a day begins where it has stopped, and then checks the rest again.
   */
  repair(): Promise<RepairReport>;
}

const methods = ['transaction', 'ready', 'verify', 'close'];
const resultTtlMs = 86_400_000;

/**
 * Opens the database in the strong keyspace of this name, which it creates if necessary. New indexes are filled in the background.
 * @throws CollectionError INVALID_DECLARATION, OUTDATED; KvError
 */
export async function openDatabase<Parts extends Declaration>(
  kv: KvClient,
  name: string,
  declaration: Parts,
  options: DatabaseOptions = {},
): Promise<Database<Parts>> {
  checkOptions(options, ['timeoutMs', 'onError', 'changesKeptMs', 'ports']);
  const { timeoutMs: timeout = 10_000, onError, changesKeptMs: kept = 0, ports } = options;
  const timeoutMs = checkDuration('timeoutMs', timeout, 1, maxDelayMs);
  const changesKeptMs = kept === 0 ? 0 : checkDuration('changesKeptMs', kept, 1000);
  if (onError !== undefined) checkType('onError', onError, 'function');
  if (ports !== undefined) checkPorts(ports);
  if (typeof (kv as Partial<KvClient> | undefined)?.keyspace !== 'function') {
    throw new CollectionError(
      'INVALID_ARGUMENT',
      'the first argument must be a client: await connect() or openKv() first',
    );
  }
  checkType("the database's name", name, 'string');
  checkType('the declaration', declaration, 'object', 'INVALID_DECLARATION');
  for (const [partName, part] of Object.entries<Partial<Part> | undefined>(declaration)) {
    checkName(partName, methods);
    if (typeof part?.declare === 'function' && typeof part.open === 'function') continue;
    throw new CollectionError('INVALID_DECLARATION', `declare ${partName} with collection(), counters() or queue()`);
  }
  await ensureKeyspace(kv, name, changesKeptMs);
  const store = new Store(kv, name, { ports, timeoutMs, onError });
  await store.catalog.change((stored) => declared(stored, declaration));

  const parts = Object.entries(declaration).map(([partName, part]) => ({ partName, ...part.open(store, partName) }));
  const within = (attempt: Attempt): Transaction<Parts> =>
    Object.fromEntries(parts.map((part) => [part.partName, part.within(attempt)])) as Transaction<Parts>;
  const calls: DatabaseCalls<Parts> = {
    async transaction(run, given = {}) {
      checkType('a transaction', run, 'function');
      checkOptions(given, ['idempotencyKey', 'timeoutMs']);
      const own = given.timeoutMs ?? undefined;
      const ownMs = own === undefined ? undefined : checkDuration('timeoutMs', own, 1, maxDelayMs);
      const work = (attempt: Attempt): ReturnType<typeof run> => run(within(attempt));
      const { idempotencyKey } = given;
      if (idempotencyKey === undefined) return await transact(store, work, ownMs);
      const key = resultKey(idempotencyKey);
      return await transact(store, (attempt) => once(attempt, key, work), ownMs);
    },
    async ready() {
      checkParts(await store.catalog.load(), declaration);
      for (const part of parts) await part.ready?.();
    },
    async verify() {
      await calls.ready();
      const problems: Problem[][] = [];
      for (const part of parts) problems.push((await part.verify?.()) ?? []);
      return problems.flat();
    },
    async close() {
      store.close();
      for (const part of parts) await part.ended?.();
    },
    [Symbol.asyncDispose]: () => calls.close(),
  };
  const repair = async (): Promise<RepairReport> => {
    const reports: RepairReport[] = [];
    for (const part of parts) if (part.repair !== undefined) reports.push(await part.repair());
    const repaired = reports.reduce((sum, report) => sum + report.repaired, 0);
    return { repaired, remaining: reports.flatMap(({ remaining }) => remaining) };
  };
  const dropIndex = async (collection: string, index: string): Promise<boolean> => {
    checkType("the collection's name", collection, 'string');
    checkType("the index's name", index, 'string');
    store.checkOpen();
    const part = parts.find(({ partName }) => partName === collection);
    if (part?.dropIndex !== undefined) return await part.dropIndex(index);
    throw new CollectionError('INVALID_ARGUMENT', `this program declares no collection ${quote(collection)}`);
  };
  const named = Object.fromEntries(parts.map((part) => [part.partName, part.calls]));
  const transaction: typeof calls.transaction = (run, given) => store.asOneCall(() => calls.transaction(run, given));
  const verify = (): Promise<Problem[]> => store.asOneCall(() => calls.verify());
  return { ...store.asCalls({ repair, dropIndex }, []), ...named, ...calls, transaction, verify } as Database<Parts>;
}

/** @throws CollectionError OUTDATED, if the catalog has lost one of the declared parts */
function checkParts({ parts }: CatalogState, declaration: Declaration): void {
  for (const [name, part] of Object.entries(declaration)) {
    if (parts[name]?.kind === part.declare(name, undefined).kind) continue;
    const message = `${name} was dropped or restored since this program opened the database: open it again`;
    throw new CollectionError('OUTDATED', message, { collection: name });
  }
}

/** Parts that only other programs declare stay in the catalog. */
function declared(stored: CatalogParts, declaration: Declaration): CatalogParts {
  const parts = { ...stored };
  for (const [name, part] of Object.entries(declaration)) {
    const next = part.declare(name, stored[name]);
    const { kind } = stored[name] ?? next;
    if (kind !== next.kind) {
      const found = `${name} is stored as ${kind}, and declared as ${next.kind}`;
      throw new CollectionError('INVALID_DECLARATION', `${found}: choose another name`, { collection: name });
    }
    parts[name] = next;
  }
  return parts;
}

/** Runs the work at most once for the key. The commit stores the result, and checks that the key had none before. */
async function once<Result>(
  attempt: Attempt,
  key: string,
  work: (attempt: Attempt) => Result | Promise<Result>,
): Promise<Result> {
  const earlier = await attempt.read(key);
  if (earlier !== undefined) return (fromJson(earlier.value) as { result: Result }).result;
  const result = await work(attempt);
  attempt.set(key, toJson({ result }), { ttlMs: resultTtlMs });
  return result;
}
