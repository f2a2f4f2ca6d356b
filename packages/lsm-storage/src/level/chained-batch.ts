/** Level's chained batch. It copies keys and values at each call, so the caller may reuse its buffers before `write`. */

import { AbstractChainedBatch } from 'abstract-level';
import { type Data, ownCopy } from './data.ts';

export type Operation =
  { readonly type: 'put'; readonly key: Data; readonly value: Data } | { readonly type: 'del'; readonly key: Data };

type Write = (operations: readonly Operation[], options: object) => Promise<void>;

export class ChainedBatch<Database, K, V> extends AbstractChainedBatch<Database, K, V> {
  readonly #write: Write;
  #operations: Operation[] = [];

  constructor(database: Database, write: Write) {
    super(database);
    this.#write = write;
  }

  protected _put(key: Data, value: Data, options: object): void {
    this.#operations.push({ ...options, type: 'put', key: ownCopy(key), value: ownCopy(value) });
  }

  protected _del(key: Data, options: object): void {
    this.#operations.push({ ...options, type: 'del', key: ownCopy(key) });
  }

  protected _clear(): void {
    this.#operations = [];
  }

  protected _write(options: object): Promise<void> {
    return this.#write(this.#operations, options);
  }
}
