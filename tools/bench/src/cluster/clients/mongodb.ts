/** MongoDB through its official driver. A record is a document with the key as its `_id`. */
import { type Binary, type Collection, MongoClient } from 'mongodb';
import type { Caller, Client, Entry } from './client.ts';

interface RecordDocument {
  readonly _id: string;
  /** The driver takes a `Buffer`, and returns a `Binary`. */
  readonly value: Buffer | Binary;
}

export class MongodbClient implements Client {
  readonly options: string =
    'three members, a cache of --memory-budget, w: majority and j: true, reads from the nearest member';
  readonly #client: MongoClient;
  readonly #records: Collection<RecordDocument>;

  constructor(addresses: readonly string[]) {
    const writeConcern = { w: 'majority', journal: true } as const;
    this.#client = new MongoClient(`mongodb://${addresses.join()}`, { writeConcern, readPreference: 'nearest' });
    this.#records = this.#client.db('bench').collection('records');
  }

  put(_caller: Caller, key: string, value: Buffer): Promise<unknown> {
    return this.#records.replaceOne({ _id: key }, { value }, { upsert: true });
  }

  insert(entries: readonly Entry[]): Promise<unknown> {
    const documents = entries.map(([key, value]) => ({ _id: key, value }));
    return this.#records.insertMany(documents, { writeConcern: { w: 3 } });
  }

  async get(_caller: Caller, key: string): Promise<Uint8Array | undefined> {
    const document = await this.#records.findOne({ _id: key });
    return (document?.value as Binary | undefined)?.value();
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
