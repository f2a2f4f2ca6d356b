import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');

const page = read('../README.md');
const rows = page.split('\n').map((line) => line.split('|').map((cell) => cell.trim()));
const readme = read('../../../README.md').replace(/\s+/g, ' ');

/** The speeds of our store and of MongoDB in the manual's table of cold data. */
function speedsOf(workload: string) {
  const titles = rows.find((cells) => cells.includes('ours') && cells.includes('mongodb'))!;
  const row = rows.find((cells) => cells[1] === `\`${workload}\`` && cells[2]?.startsWith('10 kB'))!;
  return { ours: row[titles.indexOf('ours')], mongodb: row[titles.indexOf('mongodb')] };
}

it('gives the README the figures that the table has for more data than memory', () => {
  const [writes, reads] = [speedsOf('put-cold'), speedsOf('get-cold')];
  expect(readme).toContain(`| durable writes | ${writes.ours} | ${writes.mongodb} |`);
  expect(readme).toContain(`| reads from one replica | ${reads.ours} | ${reads.mongodb} |`);
});

it('gives the README the sizes of that measurement', () => {
  const [, compressed, budget] = /(\S+ MiB) after compression\. Our memory budget is (\S+ MiB)/.exec(page)!;
  expect(readme).toContain(`(${compressed} compressed)`);
  expect(readme).toContain(`${budget} memory budget`);
});

it('gives the README the latency of a healthy get', () => {
  const [, , , p50, p99] = rows.find(([, condition, system]) => condition === 'healthy' && system === 'kv')!;
  expect(readme).toContain(`a p50 of ${p50} ms and a p99 of ${p99} ms`);
});

it('gives the README the throughput of six and of twelve nodes', () => {
  const table = rows.slice(rows.findIndex((cells) => cells.includes('throughput ÷ three nodes')));
  const [six, twelve] = ['6', '12'].map((size) => table.find(([, nodes]) => nodes === size)![2]);
  expect(readme).toContain(`six nodes serve ${six} times as much as three, and twelve ${twelve} times`);
});
