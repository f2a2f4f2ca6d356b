/**
 * Finds the bytes of a SQLite database that belong to no row. They may hold deleted rows, even with `secure_delete`,
 * because SQLite leaves a copy when it moves a row. The format is stable: https://www.sqlite.org/fileformat2.html
 */

import { corrupt } from './manifest-rows.ts';

/** Offsets in a page. The end is exclusive. */
export type Span = readonly [from: number, to: number];

export interface VisitedPage {
  /** The offset of the page in the file. */
  readonly position: number;
  readonly bytes: Buffer;
  readonly unused: readonly Span[];
}

type Read = (position: number, length: number) => Buffer;
type Visit = (number: number) => Omit<VisitedPage, 'unused'>;

/** The pages that hold the end of a long row. */
interface Overflow {
  readonly firstPage: number;
  readonly bytes: number;
}

interface Cell {
  readonly end: number;
  readonly overflow?: Overflow;
}

const HEADER = { bytes: 100, pageBytesAt: 16, reservedBytesAt: 20, pagesAt: 28, freeListAt: 32 };
const TREE_PAGES: Readonly<Record<number, { readonly isTable: boolean; readonly isLeaf: boolean }>> = {
  2: { isTable: false, isLeaf: false },
  5: { isTable: true, isLeaf: false },
  10: { isTable: false, isLeaf: true },
  13: { isTable: true, isLeaf: true },
};
/** The size of a page number, of the header of a free block, and of the smallest cell. */
const WORD = 4;

/**
 * Yields each page that it reads. The write-ahead log must be empty, and no row may change until the last page.
 * @param roots the root pages of all tables and indexes
 * @throws CorruptionError instead of yielding an inconsistent page
 */
export function* pagesWithUnusedBytes(read: Read, roots: readonly number[]): Generator<VisitedPage, void> {
  const header = read(0, HEADER.bytes);
  const size = header.readUInt16BE(HEADER.pageBytesAt);
  const pageBytes = size === 1 ? 65_536 : size;
  const usableBytes = pageBytes - header.readUInt8(HEADER.reservedBytesAt);
  const isVisited = new Uint8Array(header.readUInt32BE(HEADER.pagesAt) + 1).fill(1, 0, 2);
  const visit: Visit = (number) => {
    if (isVisited[number] !== 0) throw corrupt(`page ${number} does not exist, or is used twice`);
    isVisited[number] = 1;
    const position = (number - 1) * pageBytes;
    return { position, bytes: read(position, usableBytes) };
  };
  try {
    for (const root of roots) yield* treePages(visit, root);
    yield* freePages(visit, header.readUInt32BE(HEADER.freeListAt));
  } catch (error) {
    throw error instanceof RangeError ? corrupt('a page points beyond its end', error) : error;
  }
}

function* freePages(visit: Visit, firstTrunk: number): Generator<VisitedPage, void> {
  for (let number = firstTrunk; number !== 0;) {
    const trunk = visit(number);
    const end = WORD * (2 + trunk.bytes.readUInt32BE(WORD));
    for (let at = 2 * WORD; at < end; at += WORD) {
      const leaf = visit(trunk.bytes.readUInt32BE(at));
      yield { ...leaf, unused: [[0, leaf.bytes.length]] };
    }
    number = trunk.bytes.readUInt32BE(0);
    yield { ...trunk, unused: [[end, trunk.bytes.length]] };
  }
}

function* treePages(visit: Visit, number: number): Generator<VisitedPage, void> {
  const page = visit(number);
  const { bytes } = page;
  const kind = TREE_PAGES[bytes.readUInt8(0)];
  if (kind === undefined) throw corrupt(`page ${number} is no page of a table`);
  const pointersAt = kind.isLeaf ? 8 : 12;
  const starts = Array.from({ length: bytes.readUInt16BE(3) }, (_, i) => bytes.readUInt16BE(pointersAt + 2 * i));
  const cells = starts.map((start) => ({ start, ...cellAt(bytes, start, kind) }));
  const used = cells.map(({ start, end }): Span => [start, Math.max(end, start + WORD)]);
  yield { ...page, unused: unusedIn(bytes, number, pointersAt + 2 * starts.length, used) };
  for (const { overflow } of cells) if (overflow !== undefined) yield* overflowPages(visit, overflow, bytes.length);
  if (!kind.isLeaf) for (const at of [...starts, 8]) yield* treePages(visit, bytes.readUInt32BE(at));
}

/** Checks that the cells, the free blocks and the fragments fill the page exactly. */
function unusedIn(page: Buffer, number: number, pointersEnd: number, cells: readonly Span[]): Span[] {
  const inconsistent = (): Error => corrupt(`the parts of page ${number} do not add up`);
  const blocks: Span[] = [];
  for (let at = page.readUInt16BE(1); at !== 0; at = page.readUInt16BE(at)) {
    if (at <= (blocks.at(-1)?.[0] ?? 0)) throw inconsistent();
    blocks.push([at, at + page.readUInt16BE(at + 2)]);
  }
  const contentAt = page.readUInt16BE(5) || 65_536;
  const gaps: Span[] = [];
  let end = contentAt;
  for (const [from, to] of [...cells, ...blocks, [page.length, page.length] as const].sort(([a], [b]) => a - b)) {
    if (from < end) throw inconsistent();
    gaps.push([end, from]);
    end = to;
  }
  const fragmentBytes = gaps.reduce((sum, [from, to]) => sum + to - from, 0);
  if (contentAt < pointersEnd || fragmentBytes !== page.readUInt8(7)) throw inconsistent();
  return [[pointersEnd, contentAt], ...gaps, ...blocks.map(([from, to]): Span => [from + WORD, to])];
}

function cellAt(page: Buffer, start: number, { isTable, isLeaf }: (typeof TREE_PAGES)[number]): Cell {
  const [rowBytes, next] = varintAt(page, isLeaf ? start : start + WORD);
  if (isTable && !isLeaf) return { end: next };
  const rowAt = isTable ? varintAt(page, next)[1] : next;
  const maxLocal = isTable ? page.length - 35 : Math.floor(((page.length - 12) * 64) / 255) - 23;
  if (rowBytes <= maxLocal) return { end: rowAt + rowBytes };
  const minLocal = Math.floor(((page.length - 12) * 32) / 255) - 23;
  const fitting = minLocal + ((rowBytes - minLocal) % (page.length - WORD));
  const local = fitting <= maxLocal ? fitting : minLocal;
  const overflow = { firstPage: page.readUInt32BE(rowAt + local), bytes: rowBytes - local };
  return { end: rowAt + local + WORD, overflow };
}

/** Most rows fill their last overflow page, so most of the file is never read. */
function* overflowPages(visit: Visit, overflow: Overflow, usableBytes: number): Generator<VisitedPage, void> {
  const bytesPerPage = usableBytes - WORD;
  if (overflow.bytes % bytesPerPage === 0) return;
  for (let [number, left] = [overflow.firstPage, overflow.bytes]; left > 0; left -= bytesPerPage) {
    const page = visit(number);
    const isLast = left < bytesPerPage;
    number = page.bytes.readUInt32BE(0);
    if (isLast !== (number === 0)) throw corrupt(`the row at page ${overflow.firstPage} has a wrong length`);
    yield { ...page, unused: isLast ? [[WORD + left, usableBytes]] : [] };
  }
}

/** Decodes a varint. Returns its value and the offset after it. */
function varintAt(page: Buffer, start: number): [value: number, end: number] {
  let value = 0;
  for (let at = start; at < start + 8; at++) {
    const byte = page.readUInt8(at);
    value = value * 128 + (byte & 127);
    if (byte < 128) return [value, at + 1];
  }
  return [value * 256 + page.readUInt8(start + 8), start + 9];
}
