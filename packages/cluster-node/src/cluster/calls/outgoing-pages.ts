/**
 * Joins the messages of calls on many keys into one page for each member. A page leaves in a microtask, so no message waits for
 * a later event.
 */
import type { FrameHeader, Message } from '@kv/wire';
import { fullPageBytes, maxPageParts, type PagedMessage, type PagePart } from '@kv/wire/internal';
import { bytesIn } from './handler.ts';

/** Where a frame goes, and what the transport must know about it. */
export interface Envelope {
  readonly to: string;
  readonly header: FrameHeader;
  readonly isAsked: boolean;
  readonly replies: boolean;
}

interface OpenPage {
  /** The envelope of the last part. Its stamp is the highest, so it is not below any version in the page. */
  envelope: Envelope;
  readonly parts: PagePart<PagedMessage>[];
  bytes: number;
}

export class OutgoingPages {
  readonly #send: (envelope: Envelope, message: Message) => void;
  readonly #open = new Map<string, OpenPage>();
  #isFlushDue = false;

  constructor(send: (envelope: Envelope, message: Message) => void) {
    this.#send = send;
  }

  add(envelope: Envelope, message: PagedMessage): void {
    const { to, header } = envelope;
    const bytes = bytesOf(message);
    let page = this.#open.get(to);
    if (page === undefined || !fits(page, envelope, bytes)) {
      this.flush(to);
      this.#open.set(to, (page = { envelope, parts: [], bytes: 0 }));
    }
    const { operationId, deadlineMs, refuseAfterMs } = header;
    page.parts.push({ operationId, deadlineMs, refuseAfterMs, message });
    page.envelope = envelope;
    page.bytes += bytes;
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    void Promise.resolve().then(this.#flushAll);
  }

  /** Sends the open page to the member now. Call it before any other frame to that member, because a link keeps the order of messages. */
  flush(to: string): void {
    const page = this.#open.size === 0 ? undefined : this.#open.get(to);
    if (page === undefined) return;
    this.#open.delete(to);
    const { envelope, parts } = page;
    const [first] = parts;
    if (first !== undefined && parts.length === 1) return this.#send(envelope, first.message);
    const header = { ...envelope.header, operationId: 0, deadlineMs: 0, refuseAfterMs: undefined };
    this.#send({ ...envelope, header }, { type: 'member-page', parts });
  }

  /** Drops the pages that have not left. */
  clear(): void {
    this.#open.clear();
  }

  readonly #flushAll = (): void => {
    this.#isFlushDue = false;
    for (const to of this.#open.keys()) this.flush(to);
  };
}

function fits({ envelope: { header, isAsked }, parts, bytes }: OpenPage, next: Envelope, nextBytes: number): boolean {
  const { keyspaceId, epoch, tenant } = next.header;
  const isAlike =
    isAsked === next.isAsked && header.keyspaceId === keyspaceId && header.epoch === epoch && header.tenant === tenant;
  return isAlike && parts.length < maxPageParts && bytes + nextBytes <= fullPageBytes;
}

function bytesOf(message: PagedMessage): number {
  if (message.type === 'replica-write-many')
    return message.records.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  if (message.type === 'register-query-reply') return bytesIn(message);
  return ('key' in message ? message.key.length : 0) + ('value' in message ? message.value.length : 0);
}
