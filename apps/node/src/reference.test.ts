import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { problemTypes } from './base/problem-details.ts';
import { optionRows } from './config/config.ts';

/** Returns the cells of the table with the given header, from a page of docs/reference. */
function tableWith(page: string, header: readonly string[]): string[][] {
  const lines = readFileSync(new URL(`../../../docs/reference/${page}`, import.meta.url), 'utf8').split('\n');
  const start = lines.findIndex((line) => JSON.stringify(cellsOf(line)) === JSON.stringify(header));
  const end = lines.findIndex((line, index) => index > start && !line.startsWith('|'));
  return lines.slice(start + 2, end).map(cellsOf);
}

/** A bar within a cell is written `\|`. */
function cellsOf(line: string): string[] {
  return line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim().replaceAll('\\|', '|'));
}

describe('docs/reference', () => {
  it('lists every option exactly as the schema defines it', () => {
    const rows = optionRows().map(({ flag, variable, value, fallback, description }) => [
      `\`${value === undefined ? flag : `${flag} ${value}`}\``,
      `\`${variable}\``,
      fallback === undefined ? '' : `\`${fallback}\``,
      description,
    ]);
    expect(tableWith('options.md', ['flag', 'variable', 'default', 'meaning'])).toEqual(rows);
  });

  it('lists every problem code under its status', () => {
    const codes = Object.entries(problemTypes);
    const statuses = [...new Set(codes.map(([, { status }]) => status))].sort((a, b) => a - b);
    const rows = statuses.map((status) => {
      const names = codes.filter(([, type]) => type.status === status).map(([code]) => `\`${code}\``);
      return [String(status), names.join(' ')];
    });
    expect(tableWith('http-api.md', ['status', 'codes'])).toEqual(rows);
  });
});
