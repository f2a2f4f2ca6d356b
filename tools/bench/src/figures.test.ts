import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');

/** The speeds of our store and of etcd in the manual's table, with values of 10 kB. */
function speedsOf(workload: string) {
  const rows = read('../README.md')
    .split('\n')
    .map((line) => line.split('|').map((cell) => cell.trim()));
  const titles = rows.find((cells) => cells.includes('ours') && cells.includes('etcd'))!;
  const row = rows.find((cells) => cells[1] === `\`${workload}\`` && cells[2]?.startsWith('10 kB'))!;
  return { ours: row[titles.indexOf('ours')], etcd: row[titles.indexOf('etcd')] };
}

it('gives the README the figures that the table has for the default levels', () => {
  const [writes, reads] = [speedsOf('put'), speedsOf('get-quorum')];
  const readme = read('../../../README.md').replace(/\s+/g, ' ');
  expect(readme).toContain(`${writes.ours} writes and ${reads.ours} reads of 10 kB per second`);
  expect(readme).toContain(`etcd does ${writes.etcd} and ${reads.etcd} in the same run`);
});
