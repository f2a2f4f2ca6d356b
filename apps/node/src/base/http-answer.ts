/** An answer as plain data, so that both Hono and Node's own server can send it. */

export interface Answer {
  readonly status: number;
  /** An answer with a body has `content-length`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

export function toResponse({ status, headers, body }: Answer): Response {
  return new Response(body === undefined ? null : bodyOf(body), { status, headers });
}

/** A `Response` takes a view of an `ArrayBuffer` without a copy. A view of a shared buffer must be copied. */
function bodyOf(value: Uint8Array): Uint8Array<ArrayBuffer> {
  return value.buffer instanceof ArrayBuffer ? (value as Uint8Array<ArrayBuffer>) : new Uint8Array(value);
}
