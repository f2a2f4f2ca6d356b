/** Reads a record of the user's own JSON. The value is the whole record. */
import { quoteValuesAt } from '@kv/node/system';
import { compactJson } from '../../data/json-text.ts';
import { BadLine, quoted } from '../entries/bad-line.ts';
import { type ImportEntry, type KeyFields, recordEntry } from '../entries/import-entry.ts';
import type { Notes } from '../entries/notes.ts';
import type { TextRecord } from '../text/lines.ts';
import { type JsonObject, memberAt, namesIn, parseRecord, pathTo } from './parse-record.ts';

/** @throws BadLine */
export function ownEntry(record: TextRecord, fields: KeyFields, notes: Notes): ImportEntry {
  const parsed = parseRecord(record, 1);
  const keyParts = fields.keys.map((field) => keyPart(record, parsed, field));
  const expiry = fields.expires === undefined ? undefined : memberAt(parsed, pathTo(fields.expires, parsed));
  return recordEntry(record, { json: compactJson(record.text), keyParts, expiry }, fields, notes);
}

function keyPart(record: TextRecord, parsed: JsonObject, field: string): string {
  const path = pathTo(field, parsed);
  const found = memberAt(parsed, path);
  if (typeof found === 'string') return found;
  // A number is taken as it is written, because parsing may have rounded it.
  if (typeof found === 'number') return memberAt(JSON.parse(quoteValuesAt(path, record.text)), path) as string;
  if (found === undefined) {
    throw new BadLine(record, `the record has no field ${quoted(field)}: it has ${namesIn(parsed)}`);
  }
  const kind = Array.isArray(found) ? 'a list' : found instanceof Object ? 'an object' : JSON.stringify(found);
  throw new BadLine(record, `a key must be text or a number, and ${quoted(field)} is ${kind}`);
}
