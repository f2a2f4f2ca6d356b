/** Answers a page's requests in place of its node, as a cluster of 50 members with 200 keyspaces and a million keys would. */
import type { Page } from 'playwright-core';

const keyCount = 1_000_000;
const traffic = { perSecond: 4200, failedPerSecond: 0, bytesPerSecond: 9e6, p50Ms: 0.6, p99Ms: 4.2 };
const figures = { total: traffic, operations: { read: traffic, write: traffic, scan: traffic } };
const keyspace = { name: 'default', replicas: 3, mode: 'eventual', readLevel: 'quorum', writeLevel: 'quorum' };

const members = Array.from({ length: 50 }, (_, at) => ({
  ...{ id: `id-${at}`, name: `node-${at + 1}`, address: `10.0.${at % 2}.${at + 1}:7400`, share: 0.02, voter: at < 5 },
  ...{ state: at === 6 ? 'down' : 'alive', dataCentre: ['berlin', 'paris'][at % 2], rack: `r${(at % 3) + 1}` },
}));

const reports = members.map(({ id, name, state }) => ({
  ...{ id, name, state: state === 'down' ? 'down' : 'reported', version: '0.3.0', storedBytes: 4.1e11, ...figures },
  ...{ disk: { free: 1.2e12, total: 2e12 }, hints: { count: 310, bytes: 52_000 }, repairDebtMs: 200_000 },
  storage: {
    cacheHitsPerSecond: 5000,
    cacheMissesPerSecond: 400,
    diskWrittenBytesPerSecond: 2e7,
    replicaReadsPerSecond: 8000,
    diskReadsPerSecond: 400,
    diskSyncsPerSecond: 900,
  },
}));

const partitions = Array.from({ length: 8192 }, (_, at) => ({
  owners: [0, 1, 2].map((place) => `node-${((((at * 7919) % 997) + place * 17) % 50) + 1}`),
}));

function pageOf(query: URLSearchParams): object {
  const from = Number(query.get('cursor') ?? 0);
  const to = Math.min(keyCount, from + Number(query.get('limit')));
  const items = Array.from({ length: to - from }, (_, at) => ({
    key: Buffer.from(`order:${String(from + at).padStart(7, '0')}`).toString('base64url'),
    length: 1200,
  }));
  return { items, ...(to < keyCount && { cursor: String(to) }) };
}

const answers: Readonly<Record<string, (query: URLSearchParams) => object>> = {
  '/v1/cluster/status': () => ({
    ...{
      name: 'node-1',
      epoch: 412,
      ready: true,
      partitions: partitions.length,
      members,
      keyspaces: [keyspace, ...Array.from({ length: 199 }, (_, at) => ({ ...keyspace, name: `tenant-${at + 1}` }))],
      lostRanges: 0,
    },
    ...{ canLose: { data: 1, availability: 0 }, scaling: { members: 50, wanted: 50 } },
  }),
  '/v1/cluster/activity': () => ({
    atMs: Date.now(),
    ...figures,
    refusedPerSecond: 0,
    keyspaces: [],
    members: reports,
  }),
  '/v1/cluster/history': () => ({ atMs: Date.now(), stepMs: 5000, samples: [], missing: ['node-7'] }),
  '/v1/cluster/plan': () => ({ epoch: 412, state: 'still', members: [] }),
  '/v1/cluster/ring': () => ({ keyspace: 'default', partitions }),
  '/v1/keyspaces/default/keys': pageOf,
};

/** Returns the list to which the path of each answered request is added. */
export async function mockLargeCluster(page: Page): Promise<string[]> {
  const asked: string[] = [];
  await page.route('**/v1/**', (route) => {
    const { pathname, searchParams } = new URL(route.request().url());
    const answer = answers[pathname];
    if (answer === undefined) return route.continue();
    asked.push(pathname);
    return route.fulfill({ json: answer(searchParams) });
  });
  return asked;
}
