/** Converts replies for members of the last release. One may be rolled back after the others have begun new formats. */
import type { Message } from '@kv/wire';
import { withoutRegisterDeadline } from '@kv/wire/internal';

/** Returns the reply as a member without the feature `release6` can read it. */
export function forLastRelease(reply: Message): Message {
  switch (reply.type) {
    case 'copied-range':
    case 'replica-scan-reply':
      return { ...reply, entries: reply.entries.map(withoutRegisterDeadline) };
    case 'scan-values-reply':
      return { ...reply, records: reply.records.map((record) => record && withoutRegisterDeadline(record)) };
    default:
      return reply;
  }
}
