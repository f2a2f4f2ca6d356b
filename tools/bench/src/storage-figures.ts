/**
 * The figures of the storage engine's docs/speed.md, from a report of `npm run bench -- storage --json`:
 * `npx tsx --conditions=@kv/source tools/bench/src/storage-figures.ts REPORT.json [--write]`. With `--write` the table goes into
 * that page, between its markers, and the plot beside it.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { plotRatios } from './storage/report/plot-ratios.ts';
import { makeReadmeTable } from './storage/report/readme-table.ts';
import type { StorageReport } from './storage/report/storage-report.ts';

const packageFolder = join(import.meta.dirname, '../../../packages/lsm-storage');
const begin = '<!-- figures:benchmark -->';
const end = '<!-- /figures:benchmark -->';

function insert(page: string, content: string): string {
  const [from, to] = [page.indexOf(begin), page.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`the page needs the markers ${begin} and ${end}`);
  return `${page.slice(0, from + begin.length)}\n\n${content}\n\n${page.slice(to)}`;
}

const [file] = process.argv.slice(2).filter((argument) => !argument.startsWith('--'));
if (file === undefined) throw new Error('name the report: storage-figures.ts REPORT.json [--write]');
const report = JSON.parse(readFileSync(file, 'utf8')) as StorageReport;
const table = makeReadmeTable(report);
console.log(table);
if (process.argv.includes('--write')) {
  const page = join(packageFolder, 'docs/speed.md');
  writeFileSync(page, insert(readFileSync(page, 'utf8'), table));
  writeFileSync(join(packageFolder, 'docs/benchmark.svg'), plotRatios(report.ratios));
}
