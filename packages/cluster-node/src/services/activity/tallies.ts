import type { OperationKind, TrafficCounts } from '@kv/wire';
import { Tally } from './tally.ts';

export const operationKinds: readonly OperationKind[] = ['read', 'write', 'scan'];

/** A tally for each keyspace and kind of request. */
export class Tallies {
  readonly #byKeyspace = new Map<number, Record<OperationKind, Tally>>();

  static sum(all: readonly Tallies[]): Tallies {
    const sum = new Tallies();
    for (const each of all) sum.add(each);
    return sum;
  }

  of(keyspaceId: number, operation: OperationKind): Tally {
    let tallies = this.#byKeyspace.get(keyspaceId);
    if (tallies === undefined) {
      tallies = { read: new Tally(), write: new Tally(), scan: new Tally() };
      this.#byKeyspace.set(keyspaceId, tallies);
    }
    return operation === 'read' ? tallies.read : operation === 'write' ? tallies.write : tallies.scan;
  }

  add(other: Tallies): void {
    for (const counts of other.counts()) this.of(counts.keyspaceId, counts.operation).add(counts);
  }

  /** Leaves out the tallies without requests. */
  counts(): TrafficCounts[] {
    return [...this.#byKeyspace].flatMap(([keyspaceId, tallies]) =>
      operationKinds
        .filter((operation) => tallies[operation].requests > 0)
        .map((operation) => ({ keyspaceId, operation, ...tallies[operation].counts() })),
    );
  }

  keepOnly(isKept: (keyspaceId: number) => boolean): void {
    for (const keyspaceId of this.#byKeyspace.keys()) if (!isKept(keyspaceId)) this.#byKeyspace.delete(keyspaceId);
  }
}
