/** Gets and puts of random documents in turn, which begin on schedule whether or not answers come. */
import { documentBytes, makeDocument } from '../measurement/documents.ts';
import { Histogram } from '../measurement/histogram.ts';
import { Random } from '../measurement/random.ts';
import { runAtRate } from '../run/at-rate.ts';
import type { Store } from './store.ts';

export const operations = ['get', 'put'] as const;
export type Operation = (typeof operations)[number];

export const percentiles = [50, 75, 90, 95, 97, 98, 99, 99.5, 99.8, 99.9] as const;
export type Percentile = (typeof percentiles)[number];

export interface Latencies {
  readonly calls: number;
  /** Counted from the time at which a call was due. A failed call counts until its failure. */
  readonly percentilesUs: Readonly<Record<Percentile, number>>;
  readonly maxUs: number;
}

export interface LoadOutcome extends Readonly<Record<Operation, Latencies>> {
  /** Gets and puts together. */
  readonly both: Latencies;
  readonly seconds: number;
  /** The number of failed calls, by their code or message. */
  readonly failed: Readonly<Record<string, number>>;
}

/** They are generated in advance, because the generator would delay other calls. */
const distinctDocuments = 500;
const loadingCallers = 64;
/** So many gets let the compilers of client and nodes optimise the read path. */
const warmingGets = 10_000;

export class SteadyLoad {
  readonly #store: Store;
  readonly #documents: number;
  readonly #random = new Random(1);
  readonly #values: readonly Buffer[];

  constructor(store: Store, documents: number) {
    this.#store = store;
    this.#documents = documents;
    this.#values = Array.from({ length: Math.min(documents, distinctDocuments) }, () => makeDocument(this.#random));
  }

  /** Writes every document, and reads some of them back. */
  async fill(): Promise<void> {
    await repeat(this.#documents, (number) => this.#store.insert(keyOf(number), this.#anyValue()));
    await repeat(Math.min(this.#documents, warmingGets), () => this.#call('get'));
  }

  /** Begins calls until `until` is aborted, and then waits for those in flight. A failure counts in the uncounted seconds too. */
  async run(perSecond: number, until: AbortSignal, uncountedSeconds = 0): Promise<LoadOutcome> {
    const histograms = { get: new Histogram(), put: new Histogram(), both: new Histogram() };
    const startsAt = performance.now();
    const failed: Record<string, number> = {};
    let turn = 0;
    const operate = async (dueAt: number): Promise<void> => {
      const operation = turn++ % 2 === 0 ? 'get' : 'put';
      await this.#call(operation).catch(({ code, message }: NodeJS.ErrnoException) => {
        failed[code ?? message] = (failed[code ?? message] ?? 0) + 1;
      });
      if (dueAt < startsAt + uncountedSeconds * 1000) return;
      const ns = (performance.now() - dueAt) * 1e6;
      histograms[operation].record(ns);
      histograms.both.record(ns);
    };
    const rate = { perSecond, seconds: Infinity, mostUnderWay: Infinity, startsAt, until };
    const { begun } = await runAtRate(rate, { record: () => undefined }, operate);
    const { get, put, both } = histograms;
    return { seconds: begun / perSecond, failed, get: summarise(get), put: summarise(put), both: summarise(both) };
  }

  async #call(operation: Operation): Promise<void> {
    const key = keyOf(this.#random.below(this.#documents));
    if (operation === 'put') await this.#store.put(key, this.#anyValue());
    else if ((await this.#store.get(key))?.length !== documentBytes) throw new Error('a get found no document');
  }

  #anyValue(): Buffer {
    return this.#values[this.#random.below(this.#values.length)] as Buffer;
  }
}

const keyOf = (number: number): string => `order:${number}`;

async function repeat(times: number, call: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < times) await call(next++);
  };
  await Promise.all(Array.from({ length: loadingCallers }, caller));
}

function summarise(histogram: Histogram): Latencies {
  const entries = percentiles.map((percentile) => [percentile, (histogram.percentileNs(percentile / 100) ?? 0) / 1000]);
  const percentilesUs = Object.fromEntries(entries) as Latencies['percentilesUs'];
  return { calls: histogram.count, percentilesUs, maxUs: histogram.maxNs / 1000 };
}
