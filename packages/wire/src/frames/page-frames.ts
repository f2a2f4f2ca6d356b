/** Unpacks a page into the frames that it stands for. */
import type { Message } from '../messages/message.ts';
import type { PagePart } from '../messages/page.ts';
import type { Frame } from './frame.ts';

/** Returns one frame for each part of a page, or else the frame itself. */
export function framesIn(frame: Frame): Frame[] {
  const { header, message: page } = frame;
  if (page.type !== 'page' && page.type !== 'member-page') return [frame];
  const { epoch, keyspaceId, stamp, tenant } = header;
  return page.parts.map(({ operationId, deadlineMs, refuseAfterMs, message }: PagePart<Message>) => {
    return { header: { operationId, epoch, keyspaceId, deadlineMs, stamp, tenant, refuseAfterMs }, message };
  });
}
