/** Formats the figures of a cluster at several sizes as a Markdown table. */
import type { SizeFigures } from '../size/measure-size.ts';

const columns: Readonly<Record<string, (figures: SizeFigures) => number | string>> = {
  members: ({ members }) => members,
  partitions: ({ partitions }) => partitions,
  'fullest ÷ mean': ({ fullestToMean }) => fullestToMean.toFixed(2),
  topology: ({ topologyBytes }) => kilobytes(topologyBytes),
  'messages a second': ({ messages }) => Math.round(messages),
  'bytes a second': ({ bytes }) => kilobytes(bytes),
  'all agree after': ({ agreedMs }) => `${Math.round(agreedMs)} ms`,
  'all notice a death after': ({ noticedMs }) => `${(noticedMs / 1000).toFixed(1)} s`,
  'messages of a page': ({ page }) => page.messages,
  'bytes of a page': ({ page }) => kilobytes(page.bytes),
  'characters of a cursor': ({ cursorCharacters }) => cursorCharacters,
  'topology for ten joins': ({ joins: { count, topologyBytes } }) =>
    `${(topologyBytes / 1e6).toFixed(1)} MB${count === 10 ? '' : ` for ${count}`}`,
};

export const sizesHead: readonly string[] = [row(Object.keys(columns)), row(Object.keys(columns).map(() => '---:'))];

export function sizeRow(figures: SizeFigures): string {
  return row(Object.values(columns).map((cellOf) => cellOf(figures)));
}

function row(cells: readonly (number | string)[]): string {
  return `| ${cells.join(' | ')} |`;
}

function kilobytes(bytes: number): string {
  return `${(bytes / 1000).toFixed(1)} kB`;
}
