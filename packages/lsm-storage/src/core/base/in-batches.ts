/**
 * The number of concurrent calls: enough to hide the latency of the disk, and few enough that the reads of requests do not queue for long.
 */
const CALLS_AT_ONCE = 8;

/**
 * Calls `work` for each file, a few at a time. After a failure it starts no further batch, waits for the running calls,
 * and throws the error of the first file that failed.
 */
export async function inBatches<File>(files: readonly File[], work: (file: File) => Promise<unknown>): Promise<void> {
  for (let start = 0; start < files.length; start += CALLS_AT_ONCE) {
    const outcomes = await Promise.allSettled(files.slice(start, start + CALLS_AT_ONCE).map((file) => work(file)));
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }
}
