import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { nodesOf, TreeNodes } from './tree-nodes.ts';

const lane = fc.constantFrom(0, 1, -1, 0x12345678);
const toggles = fc.array(fc.tuple(fc.nat(255), lane, lane), { maxLength: 200, size: 'max' });

it('each node is the exclusive or of the hashes below it, whether few or many leaves are in use', async () => {
  const sizes = new Set<number>();
  await fc.assert(
    fc.property(toggles, (made) => {
      const nodes = new TreeNodes(2);
      for (const [leaf, high, low] of made) nodes.toggle(leaf, high, low);
      sizes.add(nodes.bytes);
      const expected = (level: number) =>
        Array.from({ length: nodesOf(level) }, (_, node) =>
          made
            .filter(([leaf]) => leaf >> (4 * (2 - level)) === node)
            .reduce((sum, [, high, low]) => ({ high: sum.high ^ high, low: sum.low ^ low }), { high: 0, low: 0 }),
        );
      for (const level of [0, 1, 2]) {
        expect(Array.from({ length: nodesOf(level) }, (_, node) => nodes.hashOf(level, node))).toEqual(expected(level));
      }
      const visited: unknown[] = [];
      nodes.forEachLeaf((leaf, high, low) => visited.push({ leaf, high, low }));
      expect(visited).toEqual(expected(2).flatMap((hash, leaf) => (hash.high || hash.low ? [{ leaf, ...hash }] : [])));
    }),
    { seed: 1 },
  );
  expect([...sizes]).toEqual(expect.arrayContaining([48, 768, 2184]));
});

it.each([
  [0, 0],
  [1, 48],
  [100, 1536],
  [1024, 12_288],
  [1025, 34_952],
])('a tree of three levels with %i leaves in use takes %i bytes', (leaves, bytes) => {
  const nodes = new TreeNodes(3);
  for (let leaf = 0; leaf < leaves; leaf += 1) nodes.toggle((leaf * 37) % 4096, 1, leaf);
  expect(nodes.bytes).toBe(bytes);
});

it('does not grow while keys come and go', () => {
  const nodes = new TreeNodes(3);
  for (let leaf = 0; leaf < 4096; leaf += 1) {
    nodes.toggle(leaf, 1, 2);
    nodes.toggle(leaf, 1, 2);
  }
  expect(nodes.bytes).toBe(48);
});
