/** Reads and writes of a keyspace in which the last write wins, and what their results must not be. */
import { majority } from '@kv/quorum';
import type { ModelCluster } from './model-cluster.ts';
import type { Epoch, Plain } from './model-member.ts';

/** What is known of a key by those who were answered. */
interface Known {
  /** The highest version that was acknowledged or read: no later read may answer less. */
  floor: number;
  /** Versions of the deletions that were begun. */
  readonly deletions: number[];
}

/** How many copies have to answer. They meet whichever is drawn. */
interface Levels {
  readonly read: (copies: number) => number;
  readonly write: (copies: number) => number;
}

const one = (): number => 1;
const all = (copies: number): number => copies;
export const majorities: Levels = { read: majority, write: majority };
export const anyLevels: readonly Levels[] = [majorities, { read: one, write: all }, { read: all, write: one }];

export class PlainClients {
  readonly #cluster: ModelCluster;
  readonly #levels: Levels;
  readonly #known = new Map<string, Known>();
  #writes = 0;

  constructor(cluster: ModelCluster, levels: Levels) {
    this.#cluster = cluster;
    this.#levels = levels;
  }

  /** Some are tried again long after their version was chosen. */
  write(key: string, planned: Epoch, isDeleted: boolean): void {
    const { random } = this.#cluster.options;
    const age = this.#cluster.chance(0.3) ? Math.floor(random.next() * 300) : 0;
    this.#writes += 1;
    const version = Math.max(0, this.#cluster.now - age) + this.#writes / 1000;
    const known = this.#knownOf(key);
    if (isDeleted) known.deletions.push(version);
    this.#store(
      { key, entry: { version, isDeleted }, done: () => (known.floor = Math.max(known.floor, version)) },
      planned,
    );
  }

  #store(write: { key: string; entry: Plain; done: () => void }, planned: Epoch): void {
    const { key, entry, done } = write;
    const { owners, epoch } = planned;
    const stored = new Set<number>();
    let isOver = false;
    for (const owner of owners) {
      this.#cluster.askOwner(owner, epoch, {
        decide: (member) => member.store(key, entry),
        answered: (refusal) => {
          if (refusal === undefined) stored.add(owner);
          if (isOver || stored.size < this.#levels.write(owners.length)) return;
          isOver = true;
          done();
        },
        replan: () => {
          if (!isOver) this.#store(write, this.#cluster.laterThan(planned));
          isOver = true;
        },
      });
    }
  }

  read(key: string, planned: Epoch, done: () => void = () => undefined): void {
    const known = this.#knownOf(key);
    const { floor } = known;
    const { forgotten } = this.#cluster;
    this.#fetch(key, planned, (found) => {
      // Deletions are forgotten only once they are older than any request.
      if (forgotten === this.#cluster.forgotten) this.#judge(key, floor, found);
      done();
    });
  }

  #fetch(key: string, planned: Epoch, done: (found: Plain | undefined) => void): void {
    const { owners, epoch } = planned;
    const needed = this.#levels.read(owners.length);
    const held = new Map<number, Plain | undefined>();
    const repaired = new Map<number, number>();
    let isOver = false;
    const replan = (): void => {
      if (!isOver) this.#fetch(key, this.#cluster.laterThan(planned), done);
      isOver = true;
    };
    const advance = (): void => {
      if (isOver || held.size < needed) return;
      const newest = [...held.values()].reduce((a, b) => ((b?.version ?? 0) > (a?.version ?? 0) ? b : a), undefined);
      const behind = [...held].filter(([, entry]) => entry?.version !== newest?.version).map(([owner]) => owner);
      const holders = 2 * needed > owners.length ? owners.length - needed + 1 : 0;
      if (newest === undefined || held.size - behind.length >= holders) {
        isOver = true;
        done(newest);
        return;
      }
      for (const owner of behind.filter((each) => repaired.get(each) !== newest.version)) {
        repaired.set(owner, newest.version);
        this.#cluster.askOwner(owner, epoch, {
          decide: (member) => member.store(key, newest),
          answered: (refusal) => {
            if (refusal === undefined && (held.get(owner)?.version ?? 0) < newest.version) held.set(owner, newest);
            advance();
          },
          replan,
        });
      }
    };
    for (const owner of owners) {
      this.#cluster.askOwner(owner, epoch, {
        decide: (member) => member.disk.plain[key],
        answered: (entry) => {
          if ((held.get(owner)?.version ?? -1) < (entry?.version ?? 0)) held.set(owner, entry);
          advance();
        },
        replan,
      });
    }
  }

  #judge(key: string, floor: number, found: Plain | undefined): void {
    const known = this.#knownOf(key);
    // Nothing there: then one of the deletions was behind all that was known.
    const deletion = Math.min(...known.deletions.filter((version) => version >= floor));
    const version = found?.version ?? (floor === 0 ? 0 : deletion);
    if (version < floor || !Number.isFinite(version)) {
      this.#cluster.faults.push(`${key}: read ${JSON.stringify(found)} after ${floor} was known`);
    } else if (this.#levels.read === majority) known.floor = Math.max(known.floor, version);
  }

  #knownOf(key: string): Known {
    const known = this.#known.get(key) ?? { floor: 0, deletions: [] };
    this.#known.set(key, known);
    return known;
  }
}
