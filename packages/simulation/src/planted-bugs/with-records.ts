import { decodeFrame, encodeFrame } from '@kv/wire';
import type { KeyRecord, PagedMessage } from '@kv/wire/internal';

/** Changes the records of each `replica-write-many` in the frame. */
export function withRecords(frame: Uint8Array, change: (records: readonly KeyRecord[]) => KeyRecord[]): Uint8Array {
  const { header, message } = decodeFrame(frame);
  const changed = (part: PagedMessage): PagedMessage =>
    part.type === 'replica-write-many' ? { ...part, records: change(part.records) } : part;
  if (message.type === 'replica-write-many') return encodeFrame(header, changed(message));
  if (message.type !== 'member-page') return frame;
  const parts = message.parts.map((part) => ({ ...part, message: changed(part.message) }));
  return encodeFrame(header, { ...message, parts });
}
