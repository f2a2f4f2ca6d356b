/** Sends requests to the node that served the page. If this node is gone and there is a starter, they go through the starter. */
import type { Receipt } from './types.ts';

/** A problem document of a node, or `NO_ANSWER`. */
export class ApiError extends Error {
  readonly code: string;
  readonly receipt: Receipt | undefined;

  constructor(code: string, detail: string, receipt?: Receipt) {
    super(detail);
    this.code = code;
    this.receipt = receipt;
  }
}

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof ApiError && codes.includes(error.code);

export interface Asking {
  readonly method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: BodyInit;
  readonly signal?: AbortSignal | undefined;
  /** Default: longer than the 5 s after which a node gives up by itself. `Infinity` is for a stream, whose body the caller awaits. */
  readonly timeoutMs?: number;
}

export class Connection {
  /** The origin of the starter, if `kv start` runs the cluster. */
  readonly starter: string | undefined;
  /** It is kept only here: a reload forgets it. */
  readonly #token: string | undefined;
  readonly #node = new URL('..', location.href).href;
  #isRelayed = false;
  /** Undefined until the starter has answered for the first time. */
  #isForwarded: boolean | undefined;

  constructor(token?: string) {
    this.#token = token;
    this.starter = document.querySelector<HTMLMetaElement>('meta[name=kv-starter]')?.content || undefined;
  }

  /** True while another node answers in place of the one that served the page. */
  get isRelayed(): boolean {
    return this.#isRelayed;
  }

  /** True if the page reaches the starter only through its node, as it does through a forwarded port. */
  get isForwarded(): boolean {
    return this.#isForwarded === true;
  }

  /** Returns any answer, also an error. @param path such as `v1/keyspaces` @throws ApiError NO_ANSWER */
  async send(path: string, asking: Asking = {}): Promise<Response> {
    if (this.#isRelayed) return this.#fetch(`${this.starter}/${path}`, asking);
    try {
      return await this.#fetch(this.#node + path, asking);
    } catch (error) {
      if (this.starter === undefined || this.#isForwarded || asking.signal?.aborted) throw error;
      this.#isRelayed = true;
      // A change may have been made, so it is not sent twice.
      if (asking.method !== undefined) throw error;
      return this.send(path, asking);
    }
  }

  /** @throws ApiError */
  async json<Answer>(path: string, asking?: Asking): Promise<Answer> {
    return jsonOf(await this.send(path, asking));
  }

  /**
   * Prefers the starter's own port, which still answers when the node is killed. The first call may be sent twice, so it must only read.
   * @throws ApiError
   */
  async askStarter<Answer>(path: string, asking: Asking = {}): Promise<Answer> {
    const ask = async (isForwarded: boolean): Promise<Answer> => {
      const base = isForwarded ? `${this.#node}ui/try-it` : this.starter;
      const answer = await jsonOf<Answer>(await this.#fetch(`${base}/${path}`, asking, 'the starter'));
      this.#isForwarded = isForwarded;
      return answer;
    };
    return this.#isForwarded === undefined ? ask(false).catch(() => ask(true)) : ask(this.#isForwarded);
  }

  /** Returns to the node that served the page, if it serves again. */
  async tryOwnNode(): Promise<void> {
    const answer = await this.#fetch(`${this.#node}readyz`, { timeoutMs: 500 }).catch(() => undefined);
    if (answer?.ok) this.#isRelayed = false;
  }

  async #fetch(url: string, { timeoutMs = 8000, signal, ...asking }: Asking, who = 'the node'): Promise<Response> {
    const headers = new Headers(asking.headers);
    if (this.#token !== undefined) headers.set('authorization', `Bearer ${this.#token}`);
    const signals = [signal, timeoutMs === Infinity ? undefined : AbortSignal.timeout(timeoutMs)];
    const ending = AbortSignal.any(signals.filter((each) => each !== undefined));
    try {
      const answer = await fetch(url, { ...asking, headers, signal: ending, cache: 'no-store' });
      return timeoutMs === Infinity ? answer : await received(answer);
    } catch {
      const doubt = asking.method === undefined ? '' : '; the change may have been made';
      throw new ApiError('NO_ANSWER', `${who} did not answer${doubt}`);
    }
  }
}

/** A node can stop between the headers and the body, so an answer counts only when its body has arrived. */
async function received(answer: Response): Promise<Response> {
  const body = await answer.arrayBuffer();
  // The constructor refuses even an empty body with the status 204.
  return new Response(body.byteLength === 0 ? null : body, answer);
}

async function jsonOf<Answer>(answer: Response): Promise<Answer> {
  if (!answer.ok) throw await problemOf(answer);
  return answer.json().catch(() => {
    throw new ApiError('NO_ANSWER', 'the answer was cut off');
  }) as Promise<Answer>;
}

export function receiptOf({ headers }: Response): Receipt | undefined {
  const text = headers.get('kv-receipt');
  return text === null ? undefined : (JSON.parse(text) as Receipt);
}

/** An answer that is no problem document comes from a proxy. The statuses from 502 on mean that its node is gone or frozen. */
export async function problemOf(answer: Response): Promise<ApiError> {
  const problem = (await answer.json().catch(() => ({}))) as { code?: string; detail?: string };
  const { status } = answer;
  const ofProxy = status >= 502 ? 'the node did not answer its proxy' : 'a proxy did not pass on the request';
  const { code = 'NO_ANSWER', detail = `${ofProxy} (HTTP ${status})` } = problem;
  return new ApiError(code, detail, receiptOf(answer));
}
