/** Runs the operations of a batch, several at a time and those of one key in order, and returns each outcome as JSON. */
import type { Caller, Entrance, GetRequest, GetResult, KeyWrite, RequestOptions } from '@kv/cluster-node';
import { type KeyedOperation, runInKeyOrder } from '@kv/wire/internal';
import { Problem, withOutcome } from '../../../base/problem-details.ts';
import { readKeyForm, readValueForm, valueForm } from '../keys/json-forms.ts';
import { type NameOf, readAnswer } from '../keys/key-answers.ts';
import { readContext } from '../keys/key-request.ts';
import { writeKey } from '../keys/write-key.ts';
import { parseTtl } from '../request/time-to-live.ts';
import type { BatchOperation } from './batch-schema.ts';

export interface BatchRunDependencies {
  readonly entrance: Entrance;
  readonly caller: Caller | undefined;
  readonly nameOf: NameOf;
  readonly problemOf: (error: unknown) => Problem;
}

export interface BatchOptions {
  /** The options that all operations share. The latency of each operation counts from the arrival of the batch. */
  readonly shared: Omit<RequestOptions, 'key' | 'timeoutMs'>;
  /** The timeout of the whole batch. An operation that has not started by then never starts. */
  readonly timeoutMs: number;
  /** No further get starts once the values that were read have this many bytes. */
  readonly answerBytes: number;
  /** Reserves memory beyond `answerBytes`, for gets that had already started. @throws RequestError BUSY */
  readonly grow: (bytes: number) => void;
}

/** Concurrent operations per batch. The limit bounds memory, and more would not be faster on one node. */
const atOnce = 16;

interface Answer {
  readonly status: number;
  /** The headers that a request for this key alone would get. */
  readonly headers: Readonly<Record<string, string>>;
  readonly value?: Uint8Array;
}

export class BatchRun {
  readonly #dependencies: BatchRunDependencies;
  readonly #options: BatchOptions;
  readonly #deadline: number;
  #readBytes = 0;
  /** The size of the same values as JSON, which can be six times as much. */
  #encodedBytes = 0;
  /** The keys with a get that the client must send again. A later write would change the value that this get was meant to read. */
  readonly #postponed = new Set<string>();

  constructor(dependencies: BatchRunDependencies, options: BatchOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#deadline = performance.now() + options.timeoutMs;
  }

  /** The outcomes in the order of the operations. They are bytes, so that they take no room on the heap. */
  all(operations: readonly BatchOperation[]): Promise<Buffer[]> {
    const order = operations.map(placeOf);
    const run = (index: number): Promise<Buffer> =>
      this.#outcomeOf(operations[index] as BatchOperation, (order[index] as KeyedOperation).key);
    return runInKeyOrder(order, () => atOnce, run);
  }

  async #outcomeOf(operation: BatchOperation, keyName: string): Promise<Buffer> {
    try {
      if (operation.type !== 'get' && this.#postponed.has(keyName)) {
        const detail = 'an earlier get of this key did not fit into the answer: send both in another request';
        throw new Problem('ANSWER_TOO_LARGE', detail, withOutcome('rejected'));
      }
      const answer = await this.#run(operation);
      const { headers, value } = answer;
      const text = value && `,"value":${this.#encodeValue(String(headers['content-type']), value)}`;
      return encodeOutcome(operation, answer, text);
    } catch (error) {
      const problem = this.#dependencies.problemOf(error);
      if (problem.code === 'ANSWER_TOO_LARGE') this.#postponed.add(keyName);
      const { status, headers } = problem;
      return encodeOutcome(operation, { status, headers }, `,"problem":${problem.toBody().trim()}`);
    }
  }

  /** @throws RequestError BUSY */
  #encodeValue(contentType: string, value: Uint8Array): string {
    const { answerBytes, grow } = this.#options;
    const text = valueForm(contentType, value);
    const total = this.#encodedBytes + Buffer.byteLength(text);
    const unreserved = total - Math.max(answerBytes, this.#encodedBytes);
    if (unreserved > 0) grow(unreserved);
    this.#encodedBytes = total;
    return text;
  }

  async #run(operation: BatchOperation): Promise<Answer> {
    const { shared } = this.#options;
    const key = readKeyForm(operation.key, operation.encoding);
    const { level, sloppy } = operation;
    const timeoutMs = this.#remainingMs();
    if (operation.type === 'get') return this.#get({ ...shared, key, level, sloppy, timeoutMs, r: operation.r });
    const { entrance, caller, nameOf } = this.#dependencies;
    const context = operation.context === undefined ? undefined : readContext(operation.context);
    const request = { ...shared, key, level, sloppy, timeoutMs, w: operation.w, context };
    const write = { request, mode: entrance.modeOf(request), to: contentIn(operation) };
    return { status: 204, headers: await writeKey(entrance, caller, write, nameOf) };
  }

  /** @throws Problem DEADLINE_PASSED */
  #remainingMs(): number {
    const remaining = Math.floor(this.#deadline - performance.now());
    if (remaining >= 1) return remaining;
    const detail = `the batch's timeout of ${this.#options.timeoutMs} ms passed before this operation began`;
    throw new Problem('DEADLINE_PASSED', detail, withOutcome('rejected'));
  }

  async #get(request: GetRequest): Promise<Answer> {
    const { entrance, caller, nameOf } = this.#dependencies;
    if (this.#readBytes >= this.#options.answerBytes) {
      const detail = `earlier gets of this batch already returned ${this.#readBytes} bytes: read this key in another request`;
      throw new Problem('ANSWER_TOO_LARGE', detail);
    }
    const result = await new Promise<GetResult>((resolve, reject) => entrance.get(caller, request, resolve, reject));
    const { status, headers, value } = readAnswer(result, nameOf);
    this.#readBytes += value.length;
    return { status, headers, value };
  }
}

/** Gets of one key may run together. Its writes may not, because a coordinator retries and forwards each on its own. */
function placeOf({ type, key, encoding }: BatchOperation): KeyedOperation {
  const bytes = Buffer.from(key, encoding);
  return { key: bytes.toString('latin1'), group: type === 'get' ? type : undefined };
}

/** The value that the operation writes, or a deletion. @throws Problem INVALID_VALUE, INVALID_TTL */
function contentIn(operation: Exclude<BatchOperation, { type: 'get' }>): KeyWrite['to'] {
  if (operation.type === 'delete') return { type: 'delete' };
  const { bytes: value, contentType } = readValueForm(operation.value);
  const ttlMs = operation.ttl === undefined ? undefined : parseTtl(operation.ttl);
  return { type: 'put', value, contentType: operation.contentType ?? contentType, ttlMs };
}

/**
 * Converts a single answer to an outcome.
 * @param members further members, as JSON text that begins with a comma
 */
function encodeOutcome(
  { type, key, encoding }: BatchOperation,
  { status, headers, value }: Answer,
  members = '',
): Buffer {
  const { 'kv-siblings': siblings, 'kv-receipt': receipt, 'kv-written-at': writtenAt } = headers;
  const outcome = JSON.stringify({
    type,
    key,
    encoding,
    status,
    outcome: headers['kv-outcome'],
    version: headers['kv-version'] ?? headers['etag']?.slice(1, -1),
    writtenAt: writtenAt === undefined ? undefined : Number(writtenAt),
    winner: headers['kv-winner'],
    siblings: siblings === undefined ? undefined : Number(siblings),
    context: headers['kv-context'],
    deadline: headers['kv-deadline'],
    contentType: value && headers['content-type'],
    length: value?.length,
  });
  return Buffer.from(`${outcome.slice(0, -1)}${members}${receipt === undefined ? '' : `,"receipt":${receipt}`}}`);
}
