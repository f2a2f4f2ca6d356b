import { decodeFrame, type Frame, type Message } from '@kv/wire';
import { framesIn, fullPageBytes, maxPageParts, pagesRelease } from '@kv/wire/internal';
import { describe, expect, it } from 'vitest';
import { RequestPages } from './request-pages.ts';
import type { RequestHeader } from './session.ts';

const key = Uint8Array.of(7);
const get: Message = { type: 'get', key, want: 'value' };
const put = (bytes = 1): Message => {
  return { type: 'put', key, contentType: 'a', codec: 0, rawLength: bytes, value: new Uint8Array(bytes) };
};

function openLink() {
  const [sent, atEnd, unsendable]: [Frame[], (() => void)[], number[]] = [[], [], []];
  const link = {
    send: (frame: Uint8Array) => void sent.push(decodeFrame(frame)),
    atEndOfTurn: (run: () => void) => void atEnd.push(run),
    close: () => undefined,
  };
  const pages = new RequestPages(link, (operationId) => void unsendable.push(operationId));
  let lastId = 0;
  const add = (message: Message, more: Partial<RequestHeader> = {}, release = pagesRelease): boolean => {
    const header = { operationId: ++lastId, epoch: 1, keyspaceId: 1, deadlineMs: 1000, stamp: { ms: 0, counter: 0 } };
    return pages.add({ ...header, isPaged: true, ...more }, message, release) !== undefined;
  };
  /** Ends the turn, and returns the operation ids of each frame. */
  const endTurn = (): number[][] => {
    for (const run of atEnd.splice(0)) run();
    return sent.map((frame) => framesIn(frame).map(({ header }) => header.operationId));
  };
  return { add, endTurn, sent, unsendable };
}

describe('RequestPages', () => {
  it('sends the requests of one turn in one frame, each with its own deadline', () => {
    const { add, endTurn, sent } = openLink();
    add(put());
    add({ type: 'delete', key }, { deadlineMs: 990 });
    expect(endTurn()).toEqual([[1, 2]]);
    expect(sent[0]?.message).toMatchObject({ parts: [{ deadlineMs: 1000 }, { deadlineMs: 990 }] });
  });

  it('sends a lone request as an ordinary frame, in the same turn', () => {
    const { add, endTurn, sent } = openLink();
    add(get);
    endTurn();
    expect(sent).toMatchObject([{ header: { operationId: 1, deadlineMs: 1000 }, message: get }]);
  });

  it('separates reads from writes, keyspaces, epochs, and short timeouts from long ones', () => {
    const { add, endTurn } = openLink();
    add(put());
    add(get);
    for (const more of [{ keyspaceId: 2 }, { epoch: 2 }, { deadlineMs: 10 }, {}]) add(put(), more);
    expect(endTurn()).toEqual([[1, 6], [2], [3], [4], [5]]);
  });

  it('ends a page at its limits of parts and bytes', () => {
    const { add, endTurn } = openLink();
    for (let count = 0; count <= maxPageParts; count += 1) add(get);
    for (let count = 0; count < 3; count += 1) add(put((3 * fullPageBytes) / 8));
    expect(endTurn().map(({ length }) => length)).toEqual([maxPageParts, 1, 2, 1]);
  });

  it('takes no request for a node of 0.12.0, of a single call, with a trace, or with a large value', () => {
    const { add } = openLink();
    const taken = [
      add(get, {}, 12),
      add(get, { isPaged: false }),
      add(get, { traceparent: 'a' }),
      add(put(fullPageBytes)),
    ];
    expect(taken).toEqual([false, false, false, false]);
  });

  it('fails only the request that cannot be encoded', () => {
    const { add, endTurn, unsendable } = openLink();
    for (const message of [get, { ...get, key: new Uint8Array(0) }, get]) add(message);
    expect(endTurn()).toEqual([[1], [3]]);
    expect(unsendable).toEqual([2]);
  });
});
