/** Runs the operations of a batch several at a time, and those of one key in their order. The SDK and the HTTP API share this rule. */

export interface KeyedOperation {
  /** The same text for all operations of one key. */
  readonly key: string;
  /** Consecutive operations of one key and one group may run together. An operation without a group runs alone. */
  readonly group: string | undefined;
}

/** Consecutive operations of one key that may run together. */
interface Stage {
  readonly group: string | undefined;
  readonly indexes: number[];
  readonly isFirst: boolean;
  ended: number;
  next: Stage | undefined;
}

/**
 * Returns the results in the order of the operations. An operation that waits for its key does not count towards `atOnce`, so it delays
 * no other key.
 * @param operations undefined for an operation that waits for no other
 * @param atOnce returns the present limit of the operations that run at once, at least 1
 * @param run must not reject: the failure of an operation is its result
 */
export function runInKeyOrder<Result>(
  operations: readonly (KeyedOperation | undefined)[],
  atOnce: () => number,
  run: (index: number) => Promise<Result>,
): Promise<Result[]> {
  const stages = stagesOf(operations);
  const ready: number[] = [];
  for (let index = 0; index < stages.length; index++) if (stages[index]?.isFirst !== false) ready.push(index);
  const results = new Array<Result>(operations.length);
  let [begun, workers] = [0, 0];
  return new Promise((resolve, reject) => {
    const work = async (): Promise<void> => {
      workers += 1;
      while (begun < ready.length && workers <= atOnce()) {
        const index = ready[begun++] as number;
        results[index] = await run(index);
        const stage = stages[index];
        if (stage?.next === undefined || (stage.ended += 1) < stage.indexes.length) continue;
        for (const next of stage.next.indexes) ready.push(next);
        addWorkers();
      }
      if ((workers -= 1) === 0) resolve(results);
    };
    const addWorkers = (): void => {
      while (workers < atOnce() && begun < ready.length) work().catch(reject);
    };
    if (ready.length === 0) resolve(results);
    addWorkers();
  });
}

function stagesOf(operations: readonly (KeyedOperation | undefined)[]): (Stage | undefined)[] {
  const lastOfKey = new Map<string, Stage>();
  return operations.map((operation, index) => {
    if (operation === undefined) return undefined;
    const { key, group } = operation;
    const last = lastOfKey.get(key);
    if (group !== undefined && last?.group === group) {
      last.indexes.push(index);
      return last;
    }
    const stage: Stage = { group, indexes: [index], isFirst: last === undefined, ended: 0, next: undefined };
    if (last !== undefined) last.next = stage;
    lastOfKey.set(key, stage);
    return stage;
  });
}
