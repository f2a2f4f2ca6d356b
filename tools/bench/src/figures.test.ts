import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');
const figuresOf = (name: string) => read('../README.md').split(`figures:${name} -->`)[1]!;
const readme = read('../../../README.md');
const { engines } = JSON.parse(read('../../../package.json')) as { engines: { node: string } };

/** Returns the cells that follow the first one in a row of a table, without their ranges. */
function rowOf(text: string, first: string): string[] {
  const rows = text.split('\n').map((line) => line.split('|').map((cell) => cell.replace(/\(.* to .*\)/, '').trim()));
  return rows.find(([, cell]) => cell === first)!.slice(2, -1);
}

it.each([
  ['durable puts', 'put'],
  ['gets from one replica', 'get-one'],
  ['quorum gets', 'get-quorum'],
])('gives the README the rates of %s', (title, workload) => {
  const table = figuresOf('benchmark');
  expect(rowOf(table, 'workload').slice(1, 5)).toEqual(['ours', 'etcd', 'valkey', 'mongodb']);
  expect(rowOf(readme, title)).toEqual(rowOf(table, `\`${workload}\``).slice(1, 5));
});

it('gives the README the rates of gets over a limited link', () => {
  const table = figuresOf('zones');
  const [link] = /over \d+ Mbit\/s/.exec(table)!;
  expect(rowOf(readme, `gets ${link}`)).toEqual([rowOf(table, 'ours')[0], '', rowOf(table, 'valkey')[0], '']);
});

it.each(['benchmark', 'zones'])(
  'measured %s with the release, the Node and the processor that the README names',
  (name) => {
    const [, release, node, processor] = /We measured (\S+) on Node (\d+),.* two cores of an? (.*?)\./.exec(readme)!;
    expect(engines.node).toMatch(`>=${node}.`);
    expect(figuresOf(name)).toContain(`Programs: ours ${release},`);
    expect(figuresOf(name)).toContain(`Node ${node}.`);
    expect(figuresOf(name).replaceAll('(R)', '')).toContain(`2 × ${processor}`);
  },
);

it('measured each figure of the manual with the major version of Node that the product needs', () => {
  const pages = globSync(['docs/**/*.md', '{packages,tools}/*/README.md', 'packages/*/docs/*.md'], {
    cwd: new URL('../../..', import.meta.url),
  });
  const named = pages.flatMap((page) =>
    (read(`../../../${page}`).match(/<!-- figures:[\s\S]*?<!-- \/?figures:/g) ?? []).flatMap((figures) =>
      Array.from(figures.matchAll(/Node(?:\.js)? v?(\d+)/g), ([, major]) => ({ page, major })),
    ),
  );
  expect(named.map(({ page }) => page)).toContain('packages/lsm-storage/docs/speed.md');
  expect(named.filter(({ major }) => !engines.node.startsWith(`>=${major}.`))).toEqual([]);
});
