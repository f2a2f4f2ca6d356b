/**
 * A page carries the messages of many keys in one frame. It means the same as one frame for each part: a part has its own operation
 * id and deadline, and takes the other fields from the page's header. So each part gets its own reply.
 */
import { malformed } from '../bytes/errors.ts';
import { list, mapped, type MessageLayouts, optional, struct } from '../layout/composites.ts';
import type { Layout } from '../layout/layout.ts';
import { constant, u16, u32 } from '../layout/scalars.ts';
import { has, isGiven, straight } from '../layout/straight.ts';
import { clientMessages, type Delete, type Get, type Put } from './client.ts';
import { type GetSiblings, siblingMessages } from './sibling.ts';

/** The first release that reads pages. */
export const pagesRelease = 13;
export const maxPageParts = 128;
/** A sender ends a page once its keys and values have this many bytes. A higher value keeps more memory alive for one slow key. */
export const fullPageBytes: number = 128 * 1024;

export interface PagePart<Carried> {
  readonly operationId: number;
  readonly deadlineMs: number;
  readonly refuseAfterMs?: number | undefined;
  readonly message: Carried;
}

/** A client's requests to one coordinator. Each is answered in a frame of its own. */
export interface Page {
  readonly type: 'page';
  /** At least one. */
  readonly parts: readonly PagePart<Get | GetSiblings | Put | Delete>[];
}

/** The layout of the parts of a page that carries these messages. Each keeps its type code. */
/* @__NO_SIDE_EFFECTS__ */
export function partsLayout<Carried extends { readonly type: string }>(
  carried: MessageLayouts<Carried>,
): Layout<readonly PagePart<Carried>[]> {
  const message = messageLayout<Carried>(carried);
  const part = straight<PagePart<Carried>>(
    struct<PagePart<{ readonly type: string }>>({
      operationId: u32,
      deadlineMs: u32,
      refuseAfterMs: optional(u16),
      message: message as unknown as Layout<{ readonly type: string }>,
    }) as unknown as Layout<PagePart<Carried>>,
    {
      read(from) {
        const operationId = from.u32();
        const deadlineMs = from.u32();
        if (!has(from)) return { operationId, deadlineMs, message: message.read(from) };
        return { operationId, deadlineMs, refuseAfterMs: from.u16(), message: message.read(from) };
      },
      write(to, value) {
        to.u32(value.operationId);
        to.u32(value.deadlineMs);
        if (isGiven(to, value.refuseAfterMs)) to.u16(value.refuseAfterMs);
        message.write(to, value.message);
      },
    },
  );
  return mapped(list(part, maxPageParts), notEmpty, notEmpty);
}

/** A message has a length of its own, because optional last fields are recognised by the end of the message. */
function messageLayout<Carried extends { readonly type: string }>(carried: MessageLayouts<Carried>): Layout<Carried> {
  const formats = Object.entries<readonly [number, object]>(carried).map(([type, [code, body]]) => {
    const layout = 'minSize' in body ? body : struct({ type: constant(type), ...body });
    return { type, code, layout: layout as unknown as Layout<Carried> };
  });
  const formatOf = (found: (typeof formats)[number] | undefined): (typeof formats)[number] => {
    if (found !== undefined) return found;
    throw malformed(`a part of this page must be one of ${formats.map(({ type }) => type).join(', ')}`);
  };
  const byType = new Map(formats.map((format) => [format.type, format]));
  const byCode = new Map(formats.map((format) => [format.code, format]));
  return {
    minSize: 5,
    read: (from) => from.within(formatOf(byCode.get(from.u8())).layout.read, from.u32()),
    write(to, message) {
      const { code, layout } = formatOf(byType.get(message.type));
      to.u8(code);
      to.withLength(layout.write, message);
    },
  };
}

function notEmpty<Part>(parts: readonly Part[]): readonly Part[] {
  if (parts.length === 0) throw malformed('a page must have at least one part');
  return parts;
}

export const clientPageMessages: MessageLayouts<Page> = {
  page: [
    224,
    {
      parts: partsLayout<Page['parts'][number]['message']>({
        get: clientMessages.get,
        'get-siblings': siblingMessages['get-siblings'],
        put: clientMessages.put,
        delete: clientMessages.delete,
      }),
    },
  ],
};
