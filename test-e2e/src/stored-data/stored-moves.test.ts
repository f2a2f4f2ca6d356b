/** Clusters that were killed with hints and an unfinished move lose nothing: `testdata/moves/<release>`. */
// @module-tag thorough
import { cp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { workspace } from '../bundled-command.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { comparable, readAnswer, sampleFile } from './kept-answers.ts';
import { type MoveSample, readCopies, sumOfMetric } from './write-move-sample.ts';

const samples = join(workspace, 'test-e2e/testdata/moves');

it.each(await readdir(samples))('finishes the move of %s, and keeps every value', async (release) => {
  await using folder = await makeTemporaryFolder();
  await cp(join(samples, release), folder.path, { recursive: true });
  const { hints, answers } = JSON.parse(await readFile(join(folder.path, sampleFile), 'utf8')) as MoveSample;
  await using cluster = await LocalCluster.start({ data: folder.path, port: 'free' });
  await cluster.waitReady();
  const { nodes } = cluster;
  await expect.poll(() => readCopies(cluster.node(4).address)).toMatchObject({ left: 0 });
  // Hints expire after some hours. Then the nodes find and drop them, and repair brings their writes.
  const ended = (how: string): Promise<number> => sumOfMetric(nodes, `kv_hints_${how}_total`);
  await expect.poll(async () => (await ended('replayed')) + (await ended('dropped'))).toBeGreaterThanOrEqual(hints);

  const expectAnswersAt = async (number: number): Promise<void> => {
    const keyspaces = `http://${cluster.node(number).address}/v1/keyspaces`;
    for (const answer of answers) {
      expect(comparable(await readAnswer(keyspaces, answer.path))).toEqual(comparable(answer));
    }
  };
  await expectAnswersAt(3);
  // The quorums of most keys now need the node that missed the writes, or the one that got the moved replicas.
  await cluster.node(1).stop();
  await expectAnswersAt(4);
});
