/** The limit of `expect.poll`, `vi.waitFor` and `vi.waitUntil`. It is below that of a test, so that a failure names the wait. */
export const longestWaitMs = 120_000;
