/** The keys and values of all workloads: the same for every system. */
import { documentBytes, makeDocument } from '../../measurement/documents.ts';
import { Random } from '../../measurement/random.ts';
import { fillValue } from '../../measurement/value-pool.ts';
import { Zipf } from './zipf.ts';

const distinctValues = 500;

export function keyOf(number: number): string {
  return `key:${String(number).padStart(12, '0')}`;
}

export class Records {
  readonly count: number;
  readonly valueBytes: number;
  readonly #keys: readonly string[];
  readonly #values: readonly Buffer[];
  readonly #random: Random;
  readonly #zipf: Zipf;

  /** @param seed another one draws other keys */
  constructor(count: number, valueBytes: number, seed = 1) {
    this.count = count;
    this.valueBytes = valueBytes;
    this.#random = new Random(seed);
    this.#keys = Array.from({ length: count }, (_, number) => keyOf(number));
    this.#values = Array.from({ length: distinctValues }, () => {
      if (valueBytes === documentBytes) return makeDocument(this.#random);
      const value = Buffer.alloc(valueBytes);
      fillValue(value, this.#random);
      return value;
    });
    this.#zipf = new Zipf(count);
  }

  key(number: number): string {
    return this.#keys[number] ?? '';
  }

  anyKey(): string {
    return this.key(this.#random.below(this.count));
  }

  /** A few keys are chosen far more often than the others. */
  popularKey(): string {
    return this.key(this.#zipf.draw(this.#random));
  }

  anyValue(): Buffer {
    return this.#values[this.#random.below(distinctValues)] ?? Buffer.alloc(0);
  }

  /** True for the given share of the calls. */
  chance(share: number): boolean {
    return this.#random.below(1000) < share * 1000;
  }
}
