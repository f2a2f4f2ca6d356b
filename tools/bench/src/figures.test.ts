import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');

const page = read('../README.md');
const rows = page.split('\n').map((line) => line.split('|').map((cell) => cell.trim()));
const readme = read('../../../README.md').replace(/\s+/g, ' ');

/** The best rate of a workload in the manual's table of overload. */
function bestRateOf(workload: string, system: string) {
  const table = rows.slice(rows.findIndex((cells) => cells.includes('best rate')));
  return table.find(([, name, engine]) => name === `\`${workload}\`` && engine === system)![3];
}

it.each([
  ['durable writes of 1 kB', 'put'],
  ['linearizable writes of 1 kB', 'strong-put'],
  ['atomic changes of two keys', 'atomic'],
])('gives the README the rate of %s', (title, workload) => {
  expect(readme).toContain(`| ${title} | ${bestRateOf(workload, 'ours')} | ${bestRateOf(workload, 'etcd')} |`);
});

it('gives the README the latency of a get, in memory and on disk', () => {
  const rowOf = (wanted: string) => rows.find(([, condition, system]) => condition === wanted && system === 'kv')!;
  const [warm, cold] = [rowOf('healthy').slice(3), rowOf('more data than memory').slice(3)];
  expect(readme).toContain(`a p50 of ${warm[0]} ms and a p99 of ${warm[1]} ms`);
  expect(readme).toContain(`these are ${cold[0]} ms and ${cold[1]} ms`);
});

it.each(['overload', 'latency'])('measured %s with the release and the processor that the README names', (suite) => {
  const [, release, processor] = /figures with (\S+)\. .*? two cores of an? (.*?)\./.exec(readme)!;
  const figures = page.split(`figures:${suite} -->`)[1];
  expect(figures).toContain(`Programs: ours ${release},`);
  expect(figures).toContain(`2 × ${processor},`);
});
