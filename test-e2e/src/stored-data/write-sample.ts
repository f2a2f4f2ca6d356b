/**
 * Has a cluster of a given release write all kinds of data, and keeps its data folders with what it answered: a sample that
 * every later release must open whole.
 */
import { randomBytes } from 'node:crypto';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eraseValues, fetchDataCentres, requestJson } from '@kv/admin-client';
import { LocalCluster, type LocalClusterOptions, type NodeLaunch } from '@kv/local-cluster';
import { type KeptAnswer, readAnswer, readAnswers, sampleFile } from './kept-answers.ts';

/** Longer than any test runs after the sample was made. */
const century = '36500d';
const context = 'KV-Context';

export const sampleBounds = { min: 3, max: 7 } as const;

/** Either way there are three nodes, and each has every key. */
export function layoutOf(hasCentres: boolean): Pick<LocalClusterOptions, 'nodes' | 'dataCentres'> {
  return hasCentres ? { dataCentres: { berlin: 2, paris: 1 } } : { nodes: 3 };
}

/**
 * @param program the main script of the node that writes, `apps/node/dist/main.js` of its checkout
 */
export async function writeSample(program: string, folder: string, hasCentres = false): Promise<readonly KeptAnswer[]> {
  const launch = (): NodeLaunch => ({ environment: { KV_MEMORY_BUDGET: '16' } });
  const cluster = await LocalCluster.start({ ...layoutOf(hasCentres), port: 'free', data: folder, program, launch });
  try {
    await cluster.waitReady();
    const keyspaces = `http://${cluster.node(1).address}/v1/keyspaces`;
    await writeEverything(keyspaces);
    await setBounds(cluster);
    // The nodes keep a record of the pass.
    await eraseValues([cluster.node(1).address]);
    if (hasCentres) await waitUntilComplete(cluster);
    await fillMemtables(cluster, `${keyspaces}/default/keys/replaced-often`);
    // What one member misses is kept as hints for it, and is still there when all of them have stopped.
    await cluster.node(3).stop();
    await ask('PUT', `${keyspaces}/default/keys/hinted`, 'while node 3 was away');
    await ask('PUT', `${keyspaces}/default/keys/hinted-mortal?ttl=${century}`, 'for a century, while node 3 was away');
    await ask('DELETE', `${keyspaces}/default/keys/deleted-behind`);
    const answers = [...(await readAnswers(keyspaces)), ...(await beginAtomicChange(keyspaces))];
    // One member ends without closing its storage.
    cluster.node(2).kill('SIGKILL');
    await writeFile(join(folder, sampleFile), `${JSON.stringify(answers, undefined, 2)}\n`);
    return answers;
  } finally {
    await cluster.stop();
    for (const { name } of cluster.nodes) await rm(join(folder, name, 'node.log'));
  }
}

export async function writeEverything(keyspaces: string): Promise<void> {
  await ask('PUT', `${keyspaces}/strong`, '{"mode":"strong"}', json);
  await ask('PUT', `${keyspaces}/siblings`, '{"conflict":"siblings"}', json);
  await ask('PUT', `${keyspaces}/mortal`, '{"ttlMs":3153600000000,"compressed":false}', json);
  await ask('PUT', `${keyspaces}/dropped`, '{}', json);
  await ask('PUT', `${keyspaces}/dropped/keys/gone`, 'with its keyspace');
  await ask('DELETE', `${keyspaces}/dropped?confirm=dropped`);
  for (const keyspace of ['default', 'strong']) {
    const keys = `${keyspaces}/${keyspace}/keys`;
    await ask('PUT', `${keys}/text`, 'a text: äöü');
    await ask('PUT', `${keys}/json`, '{"n": 1318796827993409899}', json);
    await ask('PUT', `${keys}/compressed`, 'again and again, '.repeat(20));
    await ask('PUT', `${keys}/empty`, '');
    await ask('PUT', `${keys}/replaced`, 'before');
    await ask('PUT', `${keys}/replaced`, 'after');
    for (const key of ['deleted', 'deleted-behind']) await ask('PUT', `${keys}/${key}`, 'to be deleted');
    await ask('DELETE', `${keys}/deleted`);
    await ask('PUT', `${keys}/mortal?ttl=${century}`, 'for a century');
    await ask('PUT', `${keys}/expired`, 'for ever');
    await ask('PUT', `${keys}/expired?ttl=100ms`, 'for a moment');
  }
  await ask('PUT', `${keyspaces}/mortal/keys/by-default`, 'as long as the keyspace says');
  const siblings = `${keyspaces}/siblings/keys`;
  await ask('PUT', `${siblings}/two`, 'one');
  await ask('PUT', `${siblings}/two`, 'the other');
  for (const key of ['resolved', 'deleted']) {
    await ask('PUT', `${siblings}/${key}`, 'one');
    await ask('PUT', `${siblings}/${key}`, 'the other');
    const read = await fetch(`${siblings}/${key}`);
    const seen = { [context]: read.headers.get(context) ?? '' };
    if (key === 'resolved') await ask('PUT', `${siblings}/${key}`, 'both', seen);
    else await ask('DELETE', `${siblings}/${key}`, undefined, seen);
  }
  await ask('PUT', `${siblings}/mortal`, 'for ever');
  await ask('PUT', `${siblings}/mortal?ttl=${century}`, 'for a century');
  await sleep(200);
}

/**
 * Commits a change of many keys, whose intents stay on the disks if a member dies right afterwards. Returns the answers
 * for some of its keys, or none in a release without atomic changes.
 */
export async function beginAtomicChange(keyspaces: string): Promise<KeptAnswer[]> {
  const keys = Array.from({ length: 100 }, (_, index) => `atomic-${index}`);
  const body = JSON.stringify({ operations: keys.map((key) => ({ type: 'put', key, value: { text: 'together' } })) });
  const change = await fetch(`${keyspaces}/strong/atomic?timeout=60000`, { method: 'POST', body });
  if (change.status === 404) return [];
  if (!change.ok) throw new Error(`the atomic change failed: ${await change.text()}`);
  // All keys have the same value and version. Reading each would give the members time to release them.
  const first = await readAnswer(keyspaces, 'strong/keys/atomic-0');
  return keys.filter((_, index) => index % 11 === 0).map((key) => ({ ...first, path: `strong/keys/${key}` }));
}

/** The topology holds the autoscaler's bounds. Releases before 0.9.0 lack the route. */
async function setBounds(cluster: LocalCluster): Promise<void> {
  const request = { method: 'PATCH', path: '/v1/cluster/autoscaler', body: { bounds: sampleBounds } };
  const { status, body } = await requestJson(cluster.node(1).address, request);
  if (![200, 404, 405].includes(status)) throw new Error(`the bounds were not set: ${JSON.stringify(body)}`);
}

/** A node stores the moment up to which all data centres are complete. It knows the first one after a minute or two. */
async function waitUntilComplete({ nodes }: LocalCluster): Promise<void> {
  for (const { address } of nodes) {
    while ((await fetchDataCentres(address))?.[0]?.completeUntil === undefined) await sleep(1000);
  }
}

/** Until each member has written what it had into a sorted run: what comes after that is in the logs. */
async function fillMemtables({ nodes, data }: LocalCluster, url: string): Promise<void> {
  const hasRun = async (name: string): Promise<boolean> =>
    (await readdir(join(data, name))).some((file) => file.endsWith('.run'));
  while (!(await Promise.all(nodes.map(({ name }) => hasRun(name)))).every(Boolean)) {
    await ask('PUT', url, randomBytes(8000).toString('base64'));
    // A flush takes a moment: what is written meanwhile only makes the sample larger.
    await sleep(100);
  }
  await ask('PUT', url, 'the last of many');
}

const json = { 'content-type': 'application/json' };

export async function ask(
  method: string,
  url: string,
  body?: string,
  headers: Record<string, string> = {},
): Promise<void> {
  const type = body === undefined ? {} : { 'content-type': 'text/plain' };
  const answer = await fetch(url, { method, headers: { ...type, ...headers }, ...(body !== undefined && { body }) });
  if (!answer.ok) throw new Error(`${method} ${url}: ${answer.status} ${await answer.text()}`);
}
