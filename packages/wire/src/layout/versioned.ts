/**
 * Persistent records. Their first byte is the version of their layout, so that an older node can report what it cannot
 * read.
 */
import { malformed, WireError } from '../bytes/errors.ts';
import { decode, encode, type Layout } from './layout.ts';

export interface VersionedRecord<Fields> {
  /** @throws WireError MALFORMED for what the layout cannot hold */
  readonly encode: (record: Fields) => Uint8Array<ArrayBuffer>;
  /** @throws WireError UNSUPPORTED_VERSION for a later layout, MALFORMED */
  readonly decode: (bytes: Uint8Array) => Fields;
}

/**
 * `u8 version · fields`.
 * @param name the record's name with its article, for error messages
 * @param fields must read every version from 1 to the latest
 * @param versionOf returns the lowest version that can hold the record, so that older nodes can read it; default: the
 *   latest
 */
/* @__NO_SIDE_EFFECTS__ */
export function versionedRecord<Fields>(
  name: string,
  latest: number,
  fields: Layout<Fields>,
  versionOf: (record: Fields) => number = () => latest,
): VersionedRecord<Fields> {
  const mismatch = (found: number): string => `needed ${name} of layout ${latest}, got layout ${found}`;
  const record: Layout<Fields> = {
    minSize: 1 + fields.minSize,
    write(writer, value) {
      writer.u8(versionOf(value));
      fields.write(writer, value);
    },
    read(reader) {
      const found = reader.u8();
      if (found > latest) throw new WireError('UNSUPPORTED_VERSION', mismatch(found));
      if (found === 0) throw malformed(mismatch(found));
      return fields.read(reader);
    },
  };
  return { encode: (value) => encode(record, value), decode: (bytes) => decode(record, bytes) };
}
