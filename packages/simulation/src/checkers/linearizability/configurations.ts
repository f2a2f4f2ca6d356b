/**
 * One possibility at a moment of a history: a state, and the pending operations that have already taken effect.
 *
 * Take two configurations with the same state and the same `closing` set. If the `open` set of one is a subset of the
 * other's, it can still reach everything that the other can, because an operation of unknown outcome may take effect
 * later or never. So only minimal `open` sets are kept. Otherwise each unknown outcome would double the work.
 */
export interface Configuration<State> {
  readonly state: State;
  /** One bit for each pending operation that has taken effect and ends later. */
  readonly closing: bigint;
  /** One bit for each operation of unknown outcome that has taken effect. */
  readonly open: bigint;
}

export class Configurations<State> {
  readonly #openSets = new Map<State, Map<bigint, bigint[]>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Returns false if an existing configuration already covers this one. */
  add({ state, closing, open }: Configuration<State>): boolean {
    const ofState = this.#openSets.get(state) ?? new Map<bigint, bigint[]>();
    const before = ofState.get(closing) ?? [];
    if (before.some((set) => contains(open, set))) return false;
    const kept = before.filter((set) => !contains(set, open));
    kept.push(open);
    this.#size += kept.length - before.length;
    this.#openSets.set(state, ofState.set(closing, kept));
    return true;
  }

  *[Symbol.iterator](): Generator<Configuration<State>> {
    for (const [state, ofState] of this.#openSets) {
      for (const [closing, sets] of ofState) for (const open of sets) yield { state, closing, open };
    }
  }

  states(): State[] {
    return [...this.#openSets.keys()];
  }
}

function contains(set: bigint, part: bigint): boolean {
  return (set & part) === part;
}
