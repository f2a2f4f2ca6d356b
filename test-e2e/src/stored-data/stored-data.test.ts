/** Data folders that earlier releases wrote open whole: `testdata/stored-data/<release>`. */
// @module-tag thorough
import { cp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { askNode, fetchDataCentres } from '@kv/admin-client';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { lastRelease, presentProgram, unpackRelease } from '../upgrade/release.ts';
import { comparable, type KeptAnswer, readAnswer, sampleFile, soakReleases } from './kept-answers.ts';
import { sampleBounds, writeSample } from './write-sample.ts';

const samples = join(import.meta.dirname, '../../testdata/stored-data');
const releases = (await readdir(samples, { withFileTypes: true })).flatMap((entry) =>
  entry.isDirectory() ? [entry.name] : [],
);

/** These samples are of commits between two releases. */
const unreleased = releases.filter((release) => release.includes('-pre.'));
const inSoak = [...unreleased, ...soakReleases];
/** The samples have the autoscaler's bounds from this minor version on. */
const firstWithBounds = 9;

const title = 'opens what a cluster of %s stored';
it.each(releases.filter((release) => !inSoak.includes(release)))(title, expectSampleOpens);
it.each(inSoak)(title, { tags: 'soak' }, expectSampleOpens);

it('the last release opens what a cluster of this release stored', async () => {
  await using folder = await makeTemporaryFolder();
  const data = join(folder.path, 'data');
  await writeSample(presentProgram, data);
  await expectAnswers(data, (await unpackRelease(lastRelease.version, folder.path)).program);
});

async function expectSampleOpens(release: string): Promise<void> {
  await using folder = await makeTemporaryFolder();
  await cp(join(samples, release), folder.path, { recursive: true });
  await expectAnswers(folder.path, presentProgram, Number(release.split('.')[1]) >= firstWithBounds);
}

async function expectAnswers(data: string, program: string, hasBounds = false): Promise<void> {
  const kept = JSON.parse(await readFile(join(data, sampleFile), 'utf8')) as KeptAnswer[];
  expect(kept.length).toBeGreaterThan(20);
  await using cluster = await LocalCluster.start({ data, port: 'free', program });
  await cluster.waitReady();
  for (const node of cluster.nodes) {
    // Without the stored moment, a node would know none for a minute.
    const centres = (await fetchDataCentres(node.address)) ?? [];
    expect(centres.filter(({ completeUntil }) => completeUntil === undefined)).toEqual([]);
    if (hasBounds)
      expect(await askNode(node.address, '/v1/cluster/autoscaler')).toMatchObject({ bounds: sampleBounds });
    const keyspaces = `http://${node.address}/v1/keyspaces`;
    for (const answer of kept) {
      // Hints soon bring a member the writes that it missed.
      await expect
        .poll(async () => comparable(await readAnswer(keyspaces, answer.path, ownCopy(answer.path))))
        .toEqual(comparable(answer));
    }
  }
}

/** Of an eventual keyspace each member answers what is in its own folder. */
function ownCopy(path: string): string {
  return path.includes('/keys/') && !path.startsWith('strong/') ? '?r=1' : '';
}
