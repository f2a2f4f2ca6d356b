import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');

/** The speeds of our store and of MongoDB in the manual's table of cold data. */
function speedsOf(workload: string) {
  const rows = read('../README.md')
    .split('\n')
    .map((line) => line.split('|').map((cell) => cell.trim()));
  const titles = rows.find((cells) => cells.includes('ours') && cells.includes('mongodb'))!;
  const row = rows.find((cells) => cells[1] === `\`${workload}\`` && cells[2]?.startsWith('10 kB'))!;
  return { ours: row[titles.indexOf('ours')], mongodb: row[titles.indexOf('mongodb')] };
}

it('gives the README the figures that the table has for more data than memory', () => {
  const [writes, reads] = [speedsOf('put-cold'), speedsOf('get-cold')];
  const readme = read('../../../README.md').replace(/\s+/g, ' ');
  expect(readme).toContain(`${writes.ours} durable writes and ${reads.ours} reads from one replica per second`);
  expect(readme).toContain(`MongoDB does ${writes.mongodb} and ${reads.mongodb}.`);
});
