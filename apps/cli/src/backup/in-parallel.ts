/** A request to a bucket mostly waits for the network. Each one streams its file, so it needs little memory. */
const maxRequests = 16;

/**
 * Calls `work` for each item, a few at a time, and returns the results in the order of the items. After a failure it begins no
 * more, and rejects once the running ones have ended: the caller may then remove their files.
 */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const failures: unknown[] = [];
  const queue = items.entries();
  const takeItems = async (): Promise<void> => {
    for (const [index, item] of queue) {
      if (failures.length > 0) return;
      try {
        results[index] = await work(item);
      } catch (error) {
        failures.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: maxRequests }, takeItems));
  if (failures.length > 0) throw failures[0];
  return results;
}
