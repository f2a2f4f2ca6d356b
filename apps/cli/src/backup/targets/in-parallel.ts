/** A request to a bucket mostly waits for the network. Each one streams its file, so it needs little memory. */
export const maxRequests = 16;
/** The files that are in progress need temporary disk space, and memory for their upload. A larger file goes alone. */
const maxBytes = 16 * 1024 * 1024;

/**
 * Calls `work` for each item, a few at a time, and returns the results in the order of the items. After a failure it begins no
 * more, and rejects once the running ones have ended: the caller may then remove their files.
 * @param bytesOf the disk space or memory that the work for an item takes
 */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  bytesOf: (item: Item) => number = () => 0,
): Promise<Result[]> {
  const results: Result[] = [];
  const failures: unknown[] = [];
  const running = { count: 0, bytes: 0 };
  let ended = (): void => undefined;
  const nextEnd = (): Promise<void> => new Promise((resolve) => (ended = resolve));
  const run = async (index: number, item: Item, bytes: number): Promise<void> => {
    running.count += 1;
    running.bytes += bytes;
    try {
      results[index] = await work(item);
    } catch (error) {
      failures.push(error);
    }
    running.count -= 1;
    running.bytes -= bytes;
    ended();
  };
  for (const [index, item] of items.entries()) {
    const bytes = bytesOf(item);
    while (running.count === maxRequests || (running.count > 0 && running.bytes + bytes > maxBytes)) await nextEnd();
    if (failures.length > 0) break;
    void run(index, item, bytes);
  }
  while (running.count > 0) await nextEnd();
  if (failures.length > 0) throw failures[0];
  return results;
}
