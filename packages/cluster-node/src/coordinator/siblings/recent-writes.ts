import type { Version } from '@kv/quorum';

const maxRemembered = 4096;

/** Remembers a fact about each of the latest writes, by the write's id. It forgets the oldest first. */
export class RecentWrites<Fact> {
  readonly #facts = new Map<string, Fact>();

  get(id: Version): Fact | undefined {
    return this.#facts.get(textOf(id));
  }

  set(id: Version, fact: Fact): void {
    this.#facts.set(textOf(id), fact);
    const [oldest = ''] = this.#facts.keys();
    if (this.#facts.size > maxRemembered) this.#facts.delete(oldest);
  }
}

function textOf({ ms, counter, actor }: Version): string {
  return `${ms} ${counter} ${actor}`;
}
