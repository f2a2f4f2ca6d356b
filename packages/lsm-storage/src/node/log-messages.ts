/** What a {@link LogThread} and its worker share. */

export interface LogMemory {
  /** Counts the requests. The worker waits for it to change. */
  readonly requests: Int32Array;
  /** The descriptor, the position and the length of the present request. */
  readonly request: Float64Array;
  readonly bytes: Uint8Array;
}

/** The first reply says that the worker has started. Each later one ends a request. Null means success. */
export type LogReply = { readonly failed: 'write' | 'sync'; readonly code: string } | null;
