/** Carries out the effects of reads and writes on the caller's stores, and turns their answers into promises. */
import { invalid } from '../base/arguments.ts';
import { QuorumError } from '../base/errors.ts';
import { type ReadEffect, ReadOperation, type ReadResult } from '../operations/read-operation.ts';
import { type WriteEffect, WriteOperation, type WriteResult } from '../operations/write-operation.ts';
import { formatVersion } from '../versions/version.ts';
import { copyOf } from './copy.ts';
import { type ReplicateOptions, type Settings, settingsOf } from './options.ts';
import { after, monotonicMs, nextVersion } from './platform.ts';
import { fetchRecord, type ReplicaStore, type StoredRecord, storeRecord } from './replica.ts';
import { ReplicationError } from './replication-error.ts';

/** A call that does not reach its quorum fails with a `ReplicationError`. */
export interface Replicated<Value> {
  /** The newest value among R stores; `undefined` if the key is missing or deleted. It repairs the stores that are behind. */
  get(key: string): Promise<Value | undefined>;
  /** Resolves when W stores have the write (`applied`), or a newer one of another process (`superseded`). */
  set(key: string, value: Value): Promise<WriteResult>;
  /** Writes a tombstone, as `set` writes a value. */
  delete(key: string): Promise<WriteResult>;
}

/**
 * Returns a replicated map over the stores. It holds no timers or connections between calls, so there is nothing to close. @throws
 * QuorumError for wrong options
 */
export function replicate<Value = unknown>(options: ReplicateOptions<Value>): Replicated<Value> {
  const settings = settingsOf(options);
  return {
    get: (key) => read(settings, key),
    async set(key, value) {
      if (value === undefined) throw invalid('INVALID_ARGUMENT', 'set needs a value (delete removes a key)', value);
      return write(settings, key, { value: copyOf(value, shareIfFrozen) });
    },
    delete: (key) => write(settings, key, {}),
  };
}

/**
 * Rejects an uncopyable object unless it is frozen. Slow stores get the value after `set` has resolved, so a later change by
 * the caller would give one version two values.
 */
function shareIfFrozen(hidden: object): object {
  if (Object.isFrozen(hidden)) return hidden;
  const advice = 'convert it to plain data, or freeze it if it never changes';
  const found = `an object of the class ${hidden.constructor.name}, whose state is private`;
  throw new QuorumError('INVALID_ARGUMENT', `the value must be one that set can copy, got ${found}: ${advice}`);
}

/** Sends the record to all N stores, and resolves once W have confirmed. The other stores still get this record, or a newer one. */
async function write<Value>(
  { storesOf, w, timeoutMs }: Settings<Value>,
  key: string,
  content: Omit<StoredRecord<Value>, 'version'>,
): Promise<WriteResult> {
  const stores = storesOf(key);
  const version = nextVersion();
  const record = { version: formatVersion(version), ...content };
  const operation = new WriteOperation({ replicas: [...stores.keys()], needed: w, epoch: 0 }, version, monotonicMs());
  const errors: unknown[] = [];

  async function send(to: string): Promise<WriteEffect[]> {
    let failure: 'refused' | 'unreachable' = 'refused';
    try {
      const held = await storeRecord(stores.get(to) as ReplicaStore<Value>, key, record, {
        onWrite: () => (failure = 'unreachable'),
        isAnswered: () => operation.answered,
      });
      return operation.acknowledge(to, held, monotonicMs());
    } catch (error) {
      errors.push(error);
      return operation.fail(to, failure, reasonOf(error), monotonicMs());
    }
  }

  const result = await drive<WriteEffect, WriteResult>(
    operation.start(),
    () => operation.expire(),
    timeoutMs,
    (effect) => send(effect.to),
  );
  if (result.outcome === 'applied' || result.outcome === 'superseded') return result;
  const code = result.outcome === 'rejected' ? 'WRITE_REJECTED' : 'WRITE_UNKNOWN';
  throw new ReplicationError(code, String(result.reason), result.receipt, errors[0]);
}

/** Reads from all N stores at once, so that a hanging store does not delay the read. */
async function read<Value>({ storesOf, r, timeoutMs }: Settings<Value>, key: string): Promise<Value | undefined> {
  type Effect = ReadEffect<StoredRecord<Value>>;
  const stores = storesOf(key);
  const storeOf = (name: string): ReplicaStore<Value> => stores.get(name) as ReplicaStore<Value>;
  const plan = { replicas: [...stores.keys()], needed: r, epoch: 0 };
  const operation = new ReadOperation<StoredRecord<Value>>(plan, monotonicMs());
  const errors: unknown[] = [];
  /** For each store, the record that it returned, or the repair that was sent to it afterwards. */
  const known = new Map<string, StoredRecord<Value> | undefined>();

  async function fetch(from: string): Promise<Effect[]> {
    try {
      const held = await fetchRecord(storeOf(from), key);
      known.set(from, held?.value);
      if (operation.answered) repairAfterAnswer();
      return operation.receive(from, held ?? { version: undefined }, monotonicMs());
    } catch (error) {
      errors.push(error);
      return operation.fail(from, 'unreachable', reasonOf(error), monotonicMs());
    }
  }

  async function repair(to: string, record: StoredRecord<Value>): Promise<Effect[]> {
    known.set(to, record);
    try {
      const held = await storeRecord(storeOf(to), key, record, { isAnswered: () => operation.answered });
      return operation.repaired(to, held);
    } catch (error) {
      errors.push(error);
      return operation.repairFailed(to);
    }
  }

  /** Runs read repair with late replies, which the operation ignores. Otherwise the slowest store would never get or supply a repair. */
  function repairAfterAnswer(): void {
    const versionOf = (record: StoredRecord<Value> | undefined): string => record?.version ?? '';
    const newest = [...known.values()].reduce((a, b) => (versionOf(b) > versionOf(a) ? b : a));
    if (newest === undefined) return;
    for (const [name, record] of known) if (versionOf(record) < newest.version) void repair(name, newest);
  }

  const first = operation.start();
  for (let asked = r; asked < stores.size; asked += 1) first.push(...operation.hedge());
  const result = await drive<Effect, ReadResult<StoredRecord<Value>>>(
    first,
    () => operation.expire(),
    timeoutMs,
    (effect) => (effect.type === 'repair' ? repair(effect.to, effect.value) : fetch(effect.from)),
  );
  // Return a copy, because an in-memory store still holds this object, and repairs may still be writing it.
  if (result.outcome === 'found') return copyOf(result.value.value, (hidden) => hidden);
  if (result.outcome === 'absent') return undefined;
  throw new ReplicationError('READ_FAILED', result.outcome, result.receipt, errors[0]);
}

/**
 * Runs an operation until its answer.
 * @param carryOut resolves to the effects that follow from the reply to an effect
 */
function drive<Effect extends { readonly type: string }, Result>(
  first: readonly Effect[],
  expire: () => readonly Effect[],
  timeoutMs: number,
  carryOut: (effect: Exclude<Effect, { readonly type: 'answer' }>) => Promise<readonly Effect[]>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const cancel = after(timeoutMs, () => run(expire()));
    function run(effects: readonly Effect[]): void {
      for (const effect of effects) {
        if ('result' in effect) {
          cancel();
          resolve(effect.result as Result);
        } else {
          carryOut(effect as Exclude<Effect, { readonly type: 'answer' }>).then(run, reject);
        }
      }
    }
    run(first);
  });
}

function reasonOf(error: unknown): string {
  const { message, code } = Object(error) as { readonly message?: unknown; readonly code?: unknown };
  const texts = [message, code, error].filter((text) => typeof text === 'string');
  return texts.find((text) => text !== '') ?? 'failed';
}
