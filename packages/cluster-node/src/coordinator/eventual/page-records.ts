/** Validates a page of a restore, and turns it into records. It refuses every record that a get could not read. */
import { compareKeys } from '@kv/anti-entropy';
import { type Codec, noCodec } from '@kv/lsm-storage/core';
import { encodeRecordMeta, type TopologyKeyspace } from '@kv/wire';
import { maxPageRawBytes, type PageRecord, type KeyRecord, type RestorePage, valueCodecs } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import { packValue } from '../../base/record.ts';
import { maxDeadlineMs } from '../../base/time-to-live.ts';
import { isRestoring } from '../../cluster/topology/restoring-name.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import { checkContentType, checkKey } from '../request/request-checks.ts';

/**
 * Returns the records as puts of the same values would store them, except that a compressed value is not compressed again.
 * @throws RequestError NOT_SUPPORTED, INVALID_PAGE, and the errors of a put
 */
export function recordsOfPage(
  { codec, options }: Pick<CoordinatorDependencies, 'codec' | 'options'>,
  { version, records }: Pick<RestorePage, 'version' | 'records'>,
  keyspace: TopologyKeyspace,
): KeyRecord[] {
  if (!isRestoring(keyspace) || kindOf(keyspace) !== 'plain') {
    const allowed = 'only a last-write-wins keyspace that is being restored takes pages';
    throw new RequestError('NOT_SUPPORTED', `${allowed}, and ${keyspace.name} is not such a keyspace`);
  }
  checkLimits(records, options.maxValueBytes);
  const scratch = new Uint8Array(Math.max(...records.map(({ rawLength }) => rawLength)));
  return records.map((record) => {
    const { key, contentType, rawLength, value } = record;
    const plain = plainValueOf(record, codec, scratch);
    const stored =
      record.codec === valueCodecs.plain
        ? packValue(value, keyspace.compressed ? codec : noCodec)
        : keyspace.compressed
          ? { codec: record.codec, bytes: value }
          : { codec: valueCodecs.plain, bytes: plain.slice() };
    const deadline = record.deadline === undefined ? undefined : Math.min(record.deadline, maxDeadlineMs);
    const meta = encodeRecordMeta({ kind: 'value', version, codec: stored.codec, rawLength, contentType, deadline });
    return { key, meta, value: stored.bytes };
  });
}

function checkLimits(records: readonly PageRecord[], maxValueBytes: number): void {
  if (records.length === 0) throw invalidPage('a page must have at least one record');
  let rawBytes = 0;
  let previous: Uint8Array | undefined;
  for (const { key, contentType, rawLength, value } of records) {
    checkKey(key);
    checkContentType(contentType);
    const bytes = Math.max(rawLength, value.length);
    if (bytes > maxValueBytes) {
      throw new RequestError('VALUE_TOO_LARGE', `a value must have at most ${maxValueBytes} bytes, got ${bytes}`);
    }
    // A duplicate key would get two values with the same version, and replicas could keep different ones.
    if (previous !== undefined && compareKeys(previous, key) >= 0) throw invalidPage('the keys of a page must ascend');
    previous = key;
    rawBytes += rawLength;
  }
  if (records.length > 1 && rawBytes > maxPageRawBytes) {
    throw invalidPage(`the values of a page must have at most ${maxPageRawBytes} bytes uncompressed, got ${rawBytes}`);
  }
}

/** The result may be a view of `scratch`. */
function plainValueOf({ codec: used, rawLength, value }: PageRecord, codec: Codec, scratch: Uint8Array): Uint8Array {
  if (used === valueCodecs.plain) {
    if (value.length === rawLength) return value;
    throw invalidPage(`a value of the page should have ${rawLength} bytes, and has ${value.length}`);
  }
  if (used !== codec.id) throw new RequestError('NOT_SUPPORTED', `this node cannot read values of codec ${used}`);
  const plain = scratch.subarray(0, rawLength);
  let cause: unknown;
  try {
    if (codec.decompress(value, plain) === rawLength) return plain;
  } catch (error) {
    cause = error;
  }
  throw invalidPage(`a value of the page does not decompress to its ${rawLength} bytes`, cause);
}

function invalidPage(message: string, cause?: unknown): RequestError {
  return new RequestError('INVALID_PAGE', `${message}; nothing was written`, { cause });
}
