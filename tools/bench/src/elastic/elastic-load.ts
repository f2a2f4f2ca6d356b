/**
 * Reads and writes at a constant rate, whatever the cluster does: of each key it is known which write was acknowledged last, so that
 * each answer can be checked, and everything at the end.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type Keyspace, KvError } from '@kv/client-sdk';
import { documentBytes, makeDocument } from '../measurement/documents.ts';
import { Histogram } from '../measurement/histogram.ts';
import { Random } from '../measurement/random.ts';
import { fillValue } from '../measurement/value-pool.ts';

export interface LoadOptions {
  readonly values: number;
  readonly valueBytes: number;
  /** Operations a second, half of them writes. */
  readonly perSecond: number;
}

export interface Phase {
  readonly seconds: number;
  readonly done: number;
  /** Calls that failed after the client's own tries, by the code of the error; by its text where it is no error of the client. */
  readonly failed: Readonly<Record<string, number>>;
  /** From the moment at which the operation was due. */
  readonly p50Us: number | undefined;
  readonly p99Us: number | undefined;
}

const callersOfFill = 64;
const paceMs = 2;
const waitForKeyMs = 50;
const sampleValues = 64;
/** Number of the key and of its write, before the rest of a value. */
const headerBytes = 8;

export class ElasticLoad {
  /** Counts reads that missed a write although both receipts said `strict`. Each such read is a fault of the store. */
  staleReads = 0;
  /** Counts reads that missed a write while a fallback stood in for a late owner. A sloppy quorum allows such misses. */
  sloppyMisses = 0;
  readonly #keyspace: Keyspace<Uint8Array>;
  readonly #options: LoadOptions;
  readonly #random = new Random(1);
  readonly #samples: readonly Buffer[];
  /** By key: the last write that was begun, and the last one that was acknowledged. */
  readonly #begun: Uint32Array;
  readonly #acknowledged: Uint32Array;
  /** By key: the last write that the owners alone have acknowledged. */
  readonly #strict: Uint32Array;
  readonly #busy = new Set<number>();
  readonly #underWay = new Set<Promise<void>>();
  #phase = new Measuring();
  #pace: NodeJS.Timeout | undefined;

  constructor(keyspace: Keyspace<Uint8Array>, options: LoadOptions) {
    this.#keyspace = keyspace;
    this.#options = options;
    this.#begun = new Uint32Array(options.values);
    this.#acknowledged = new Uint32Array(options.values);
    this.#strict = new Uint32Array(options.values);
    this.#samples = Array.from({ length: sampleValues }, () => {
      if (options.valueBytes === documentBytes) return makeDocument(this.#random);
      const sample = Buffer.alloc(Math.max(headerBytes, options.valueBytes));
      fillValue(sample, this.#random);
      return sample;
    });
  }

  /** Writes every key once. */
  async fill(): Promise<void> {
    await this.#eachKey((key) => this.#write(key));
  }

  /** Again after {@link stop}, at another rate if need be. */
  start(perSecond: number = this.#options.perSecond): void {
    const startedAt = performance.now();
    let begun = 0;
    this.#phase = new Measuring();
    this.#pace = setInterval(() => {
      const due = ((performance.now() - startedAt) / 1000) * perSecond;
      for (; begun < due; begun += 1) this.#begin(begun % 2 === 0, startedAt + (begun * 1000) / perSecond);
    }, paceMs);
  }

  /** What was measured since the last call, or since the start. */
  endPhase(): Phase {
    const phase = this.#phase;
    this.#phase = new Measuring();
    return phase.result();
  }

  async stop(): Promise<void> {
    clearInterval(this.#pace);
    await Promise.all(this.#underWay);
  }

  /** How many keys have less than was acknowledged. */
  async countLost(): Promise<number> {
    let lost = 0;
    await this.#eachKey(async (key) => {
      if ((await this.#get(key)).write < (this.#acknowledged[key] ?? 0)) lost += 1;
    });
    return lost;
  }

  #begin(isWrite: boolean, dueAt: number): void {
    const phase = this.#phase;
    const call = isWrite ? this.#writeFreeKey() : this.#read(this.#random.below(this.#options.values));
    const ended = call.then(
      () => phase.done(dueAt),
      (error: unknown) => phase.failed(error),
    );
    this.#underWay.add(ended);
    void ended.then(() => this.#underWay.delete(ended));
  }

  /** A key has one write at a time, so that it is known which one is the last. While the cluster stalls, all keys can have one. */
  async #writeFreeKey(): Promise<void> {
    const { values } = this.#options;
    while (this.#busy.size === values) await delay(waitForKeyMs);
    for (;;) {
      const key = this.#random.below(values);
      if (!this.#busy.has(key)) return this.#write(key);
    }
  }

  async #write(key: number): Promise<void> {
    const write = (this.#begun[key] ?? 0) + 1;
    this.#begun[key] = write;
    this.#busy.add(key);
    try {
      const value = Buffer.from(this.#samples[(key + write) % sampleValues] ?? Buffer.alloc(headerBytes));
      value.writeUInt32LE(key, 0);
      value.writeUInt32LE(write, 4);
      const { receipt } = await this.#keyspace.set(nameOf(key), value);
      this.#acknowledged[key] = write;
      if (receipt.mode === 'strict') this.#strict[key] = write;
    } finally {
      this.#busy.delete(key);
    }
  }

  async #read(key: number): Promise<void> {
    const [acknowledged = 0, strict = 0] = [this.#acknowledged[key], this.#strict[key]];
    const { write, isStrict } = await this.#get(key);
    if (write < 0 || (isStrict && write < strict)) this.staleReads += 1;
    else if (write < acknowledged) this.sloppyMisses += 1;
  }

  /** `write` is the number of the stored write. It is 0 if the key has no value, and -1 if the value belongs to another key. */
  async #get(key: number): Promise<{ readonly write: number; readonly isStrict: boolean }> {
    const entry = await this.#keyspace.getEntry(nameOf(key));
    const isStrict = entry.receipt.mode === 'strict';
    if (!entry.found) return { write: 0, isStrict };
    const value = Buffer.from(entry.value.buffer, entry.value.byteOffset, entry.value.byteLength);
    return { write: value.readUInt32LE(0) === key ? value.readUInt32LE(4) : -1, isStrict };
  }

  async #eachKey(work: (key: number) => Promise<void>): Promise<void> {
    let next = 0;
    const caller = async (): Promise<void> => {
      while (next < this.#options.values) await patiently(work, next++);
    };
    await Promise.all(Array.from({ length: callersOfFill }, caller));
  }
}

/** Before and after the load a busy cluster is no finding. */
async function patiently(work: (key: number) => Promise<void>, key: number): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await work(key);
    } catch (error) {
      if (!(error instanceof KvError) || tries === 20) throw error;
      await delay(100);
    }
  }
}

function nameOf(key: number): string {
  return `key-${key}`;
}

class Measuring {
  readonly #startedAt = performance.now();
  readonly #latencies = new Histogram();
  readonly #failed: Record<string, number> = {};

  done(dueAt: number): void {
    this.#latencies.record((performance.now() - dueAt) * 1e6);
  }

  /** Nobody waits for the call: what is thrown here would end the process, and the nodes and figures with it. */
  failed(error: unknown): void {
    const code = error instanceof KvError ? error.code : String(error);
    this.#failed[code] = (this.#failed[code] ?? 0) + 1;
  }

  result(): Phase {
    const latencies = this.#latencies;
    const us = (share: number): number | undefined => {
      const ns = latencies.percentileNs(share);
      return ns === undefined ? undefined : ns / 1000;
    };
    const seconds = (performance.now() - this.#startedAt) / 1000;
    return { seconds, done: latencies.count, failed: this.#failed, p50Us: us(0.5), p99Us: us(0.99) };
  }
}
