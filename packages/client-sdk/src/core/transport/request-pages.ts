/**
 * Joins the requests of calls on many keys into pages, for one link. A page leaves at the end of the turn of the event loop, when its
 * requests would leave as single frames too. A bundle for browsers leaves this out.
 */
import { encodeTraced, type Message } from '@kv/wire';
import { fullPageBytes, maxPageParts, type Page, pagesRelease } from '@kv/wire/internal';
import type { Link } from './ports.ts';
import type { RequestHeader } from './session.ts';

type Part = Page['parts'][number];

interface OpenPage {
  readonly header: RequestHeader;
  readonly isWrite: boolean;
  readonly parts: Part[];
  bytes: number;
}

/** The bytes that a part has beside its key and value, or somewhat more. */
const fieldBytes = 96;
/** A page waits for its turn at the node only as long as its most urgent part may. So its timeouts differ by at most this share. */
const timeoutSpread = 0.1;

export class RequestPages {
  readonly #link: Link;
  readonly #unsendable: (operationId: number, error: unknown) => void;
  #open: OpenPage[] = [];
  #isFlushDue = false;

  /** @param unsendable called for a request that cannot be encoded. Nothing of it was sent */
  constructor(link: Link, unsendable: (operationId: number, error: unknown) => void) {
    this.#link = link;
    this.#unsendable = unsendable;
  }

  /**
   * Takes a request if it may travel in a page.
   * @param release the release of the node
   * @returns about the size of the request, or undefined if the caller must send it in a frame of its own
   */
  add(header: RequestHeader, message: Message, release: number): number | undefined {
    const { operationId, deadlineMs, isPaged, traceparent } = header;
    if (isPaged !== true || traceparent !== undefined || release < pagesRelease || !fitsPage(message)) return undefined;
    const bytes = fieldBytes + message.key.length + (message.type === 'put' ? message.value.length : 0);
    if (bytes > fullPageBytes / 2 || this.#link.atEndOfTurn === undefined) return undefined;
    const isWrite = message.type === 'put' || message.type === 'delete';
    let page = this.#open.findLast((open) => open.isWrite === isWrite && isAlike(open.header, header));
    if (page === undefined || page.parts.length === maxPageParts || page.bytes + bytes > fullPageBytes)
      this.#open.push((page = { header, isWrite, parts: [], bytes: 0 }));
    page.parts.push({ operationId, deadlineMs, message });
    page.bytes += bytes;
    if (!this.#isFlushDue) this.#link.atEndOfTurn(this.#flushAtEnd);
    this.#isFlushDue = true;
    return bytes;
  }

  /**
   * Passes the open pages to the link. Call it before any other frame, so that no later request overtakes them.
   * @param atOnce as for {@link Link.send}
   */
  flush(atOnce = false): void {
    const pages = this.#open;
    if (pages.length === 0) return;
    this.#open = [];
    for (const page of pages) this.#send(page.header, page.parts, atOnce && page === pages.at(-1));
  }

  readonly #flushAtEnd = (): void => {
    this.#isFlushDue = false;
    this.flush(true);
  };

  #send(shared: RequestHeader, parts: readonly Part[], atOnce: boolean): void {
    const only = parts.length === 1 ? parts[0] : undefined;
    const header = { ...shared, operationId: only?.operationId ?? 0, deadlineMs: only?.deadlineMs ?? 0 };
    let frame: Uint8Array;
    try {
      frame = encodeTraced(header, only?.message ?? { type: 'page', parts }, undefined, this.#link.framePool);
    } catch (error) {
      if (only !== undefined) return this.#unsendable(only.operationId, error);
      for (const part of parts) this.#send(shared, [part], atOnce);
      return;
    }
    this.#link.send(frame, atOnce);
  }
}

function fitsPage(message: Message): message is Part['message'] {
  const { type } = message;
  return type === 'get' || type === 'put' || type === 'delete' || type === 'get-siblings';
}

function isAlike(a: RequestHeader, b: RequestHeader): boolean {
  const hasSimilarTimeout = Math.abs(a.deadlineMs - b.deadlineMs) <= timeoutSpread * a.deadlineMs;
  return a.keyspaceId === b.keyspaceId && a.epoch === b.epoch && hasSimilarTimeout;
}
