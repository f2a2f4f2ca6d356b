/**
 * Checks that the history of one key is linearizable (Herlihy and Wing 1990). It tries all orders, which is fast enough
 * for the short histories of tests.
 */
export interface KeyOperation {
  /** The start and end, on any time scale. The end is `Infinity` if it is unknown. */
  readonly began: number;
  readonly ended: number;
  /**
   * Applies the operation to a value. Returns `undefined` if the client's result is impossible for that value. An
   * `undefined` value is an absent key.
   */
  readonly step: (value: string | undefined) => { readonly value: string | undefined } | undefined;
  /** True if the operation may never have happened, or may still happen. */
  readonly optional: boolean;
}

export function isLinearizable(operations: readonly KeyOperation[]): boolean {
  const failed = new Set<string>();
  const search = (left: readonly number[], value: string | undefined): boolean => {
    const open = left.map((index) => operations[index]).filter((operation) => operation !== undefined);
    if (open.every(({ optional }) => optional)) return true;
    const state = `${left.join()} ${String(value)}`;
    if (failed.has(state)) return false;
    const firstEnd = Math.min(...open.filter(({ optional }) => !optional).map(({ ended }) => ended));
    for (const index of left) {
      const operation = operations[index];
      if (operation === undefined || operation.began > firstEnd) continue;
      const next = operation.step(value);
      const rest = left.filter((other) => other !== index);
      if (next !== undefined && search(rest, next.value)) return true;
    }
    failed.add(state);
    return false;
  };
  return search([...operations.keys()], undefined);
}
