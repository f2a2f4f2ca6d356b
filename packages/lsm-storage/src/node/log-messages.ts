/** What a {@link LogThread} and its worker share. */

export interface LogMemory {
  /** Counts the requests. The worker waits for it to change. */
  readonly requests: Int32Array;
  /** Counts the requests that have succeeded. A change of it wakes the main thread at less cost than a message. */
  readonly successes: Int32Array;
  /** The descriptor, the position and the length of the present request. */
  readonly request: Float64Array;
  readonly bytes: Uint8Array;
}

/** Null says that the worker has started. Each later message ends a request that has failed. */
export type LogMessage = { readonly failed: 'write' | 'sync'; readonly code: string } | null;
