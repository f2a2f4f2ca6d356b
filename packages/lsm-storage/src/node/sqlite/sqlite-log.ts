/**
 * Reads SQLite's write-ahead log for an in-memory database, which SQLite cannot do. The format is stable:
 * https://www.sqlite.org/fileformat2.html#the_write_ahead_log
 */

const LOG_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
const LOG_MAGIC = 0x377f0682;
/** The offset of the two header bytes that select the journal mode. 1 means no write-ahead log. */
const VERSIONS_AT = 18;

/** One frame of the write-ahead log: the number of a page, and the bytes that a transaction wrote to that page. */
export interface Page {
  readonly number: number;
  readonly bytes: Buffer;
}

/** Applies the committed frames of the log to a database image, and marks the result as having no log. */
export function withLog(database: Buffer, log: Buffer): Buffer {
  const { pages, size } = committedPages(log);
  const whole = Buffer.alloc(size ?? database.length);
  database.copy(whole);
  for (const { number, bytes } of pages) bytes.copy(whole, (number - 1) * bytes.length);
  whole.subarray(VERSIONS_AT, VERSIONS_AT + 2).fill(1);
  return whole;
}

/** Returns the frames up to the last commit. The first frame with a wrong salt or checksum ends the log. */
export function committedPages(log: Buffer): { readonly pages: readonly Page[]; readonly size: number | undefined } {
  if (log.length < LOG_HEADER_BYTES) return { pages: [], size: undefined };
  const magic = log.readUInt32BE(0);
  const pageBytes = log.readUInt32BE(8);
  const salts = log.subarray(16, 24);
  const sum = new RunningSum(magic === LOG_MAGIC);
  const pages: Page[] = [];
  let committed = 0;
  let size: number | undefined;
  if ((magic | 1) !== (LOG_MAGIC | 1) || !sum.add(log.subarray(0, 24)).equals(log, 24)) return { pages, size };
  for (let at = LOG_HEADER_BYTES; at + FRAME_HEADER_BYTES + pageBytes <= log.length;) {
    const bytes = log.subarray(at + FRAME_HEADER_BYTES, at + FRAME_HEADER_BYTES + pageBytes);
    if (!salts.equals(log.subarray(at + 8, at + 16))) break;
    if (
      !sum
        .add(log.subarray(at, at + 8))
        .add(bytes)
        .equals(log, at + 16)
    )
      break;
    pages.push({ number: log.readUInt32BE(at), bytes });
    const pagesOfDatabase = log.readUInt32BE(at + 4);
    if (pagesOfDatabase > 0) [committed, size] = [pages.length, pagesOfDatabase * pageBytes];
    at += FRAME_HEADER_BYTES + pageBytes;
  }
  return { pages: pages.slice(0, committed), size };
}

/** SQLite's cumulative checksum, over words in the byte order of the machine that wrote the log. */
class RunningSum {
  readonly #littleEndian: boolean;
  #first = 0;
  #second = 0;

  constructor(littleEndian: boolean) {
    this.#littleEndian = littleEndian;
  }

  add(bytes: Buffer): this {
    for (let at = 0; at < bytes.length; at += 8) {
      this.#first = (this.#first + this.#word(bytes, at) + this.#second) >>> 0;
      this.#second = (this.#second + this.#word(bytes, at + 4) + this.#first) >>> 0;
    }
    return this;
  }

  equals(bytes: Buffer, at: number): boolean {
    return bytes.readUInt32BE(at) === this.#first && bytes.readUInt32BE(at + 4) === this.#second;
  }

  #word(bytes: Buffer, at: number): number {
    return this.#littleEndian ? bytes.readUInt32LE(at) : bytes.readUInt32BE(at);
  }
}
