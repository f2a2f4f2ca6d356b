import { expect, it } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { quick } from './command.ts';
import { runAutoscaling } from './run-autoscaling.ts';

it('adds a node when the load rises and removes it when the load falls, without a failed call or a lost write', {
  tags: 'soak',
}, async ({ signal }) => {
  await using folder = await makeTemporaryFolder();
  const { calm, growing, shrinking, staleReads, lost, said } = await runAutoscaling({
    ...quick,
    data: folder.path,
    signal,
  });
  expect([calm, growing, shrinking].map(({ failed }) => failed)).toEqual([{}, {}, {}]);
  expect([calm, growing, shrinking].map(({ wanted }) => wanted)).toEqual([3, 4, 3]);
  expect({ staleReads, lost }).toEqual({ staleReads: 0, lost: 0 });
  const wishes = said.filter((line) => line.startsWith('the cluster wants'));
  expect(wishes).toEqual([
    expect.stringMatching(/^the cluster wants 4 nodes, and has 3: \d+ operations a second for each node, above/),
    expect.stringMatching(
      /^the cluster wants 3 nodes, and has 4: with only 3 nodes, the load would have stayed below 80 % of every target/,
    ),
  ]);
});
