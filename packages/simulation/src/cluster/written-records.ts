/** Turns a `replica-write-many` and its reply into the frames of single writes, so that the checkers hear each key. */
import type { Version } from '@kv/quorum';
import { type Frame, versionOfMeta } from '@kv/wire';
import { maxWrittenRecords } from '@kv/wire/internal';

export class WrittenRecords {
  /** The versions of the records of each request. */
  readonly #versions = new Map<string, readonly Version[]>();

  /** Returns any other frame as it is. */
  framesIn(from: string, to: string, frame: Frame): Frame[] {
    const { header, message } = frame;
    // No real request has a fractional id.
    const headerOf = (index: number): Frame['header'] => ({
      ...header,
      operationId: header.operationId + (index + 0.5) / maxWrittenRecords,
    });
    if (message.type === 'replica-write-many') {
      this.#versions.set(
        `${from}>${to} ${header.operationId}`,
        message.records.map(({ meta }) => versionOfMeta(meta)),
      );
      // No checker reads the partition of a write.
      return message.records.map((record, index) => ({
        header: headerOf(index),
        message: { type: 'replica-write', partition: 0, ...record },
      }));
    }
    if (message.type !== 'replica-write-many-reply') return [frame];
    const versions = this.#versions.get(`${to}>${from} ${header.operationId}`) ?? [];
    return message.outcomes.flatMap((told, index): Frame[] => {
      const version = versions[index];
      if (told.outcome === 'error' || version === undefined) return [];
      return [{ header: headerOf(index), message: { type: 'replica-write-reply', version, ...told } }];
    });
  }
}
