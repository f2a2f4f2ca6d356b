import { expect, it } from 'vitest';
import { describeOutlook } from './outlook.ts';

const completeUntil = Date.parse('2026-03-01T09:30:05.900Z');

it.each([
  [
    { reachable: true, behind: false, waitingWrites: 0, completeUntil },
    'reachable: no writes wait for it; it is complete up to 2026-03-01T09:30:05Z',
  ],
  [
    { reachable: true, behind: true, waitingWrites: 1, oldestWaitingMs: 7000 },
    'behind: 1 write waits for it, for 7 s; it is not yet known to have all writes',
  ],
  [
    { reachable: false, behind: true, waitingWrites: 600, oldestWaitingMs: 180_000, completeUntil },
    'unreachable and behind: 600 writes wait for it, the oldest for 3 minutes; it is complete up to 2026-03-01T09:30:05Z',
  ],
])('the outlook has a line for a data centre, and rounds its moment down: %o', (centre, line) => {
  const dataCentres = [{ name: 'paris', ...centre }];
  expect(describeOutlook({ dataCentres }, undefined)[0]).toBe(`data centre paris is ${line}`);
});

it('the outlook names the step that is due, from the loss of a data centre until it is rebuilt', () => {
  const whole = { reachable: true, behind: false, waitingWrites: 0 };
  const stepsWith = (paris?: object, unspread: object[] = []) => {
    const others = [{ name: 'berlin' }, { name: 'rome', witness: true }];
    const dataCentres = [...others, ...(paris ? [{ name: 'paris', ...paris }] : [])].map((it) => ({ ...whole, ...it }));
    const lines = describeOutlook({ dataCentres, canLose: { data: 1, availability: 1, unspread } }, undefined);
    return lines.filter((line) => line.includes('kv '));
  };
  expect(stepsWith({ reachable: false })).toEqual([expect.stringMatching(/kv remove --data-centre paris$/)]);
  expect(stepsWith()).toEqual([expect.stringMatching(/^only berlin .* kv invite --new/)]);
  expect(stepsWith({ missingKeyspaces: ['default', 'orders'] }, [{ keyspace: 'default', replicas: '3' }])).toEqual([
    expect.stringMatching(/kv keyspace change default --replicas 3 --spread$/),
    expect.stringMatching(/^paris has no replicas of orders\./),
  ]);
  expect(stepsWith({})).toEqual([]);
});

it('the status advises new servers if a keyspace with local levels is left with one data centre', () => {
  const linesOf = (writeLevel: string, ...centres: (string | undefined)[]) =>
    describeOutlook({ members: centres.map((dataCentre) => ({ dataCentre })), keyspaces: [{ writeLevel }] }, undefined);
  expect(linesOf('local-quorum', 'berlin', 'berlin')).toEqual([
    'only berlin can hold the data. Add the servers of another data centre: kv invite --new HOST@NAME/RACK',
  ]);
  expect(linesOf('quorum', 'berlin')).toEqual([]);
  expect(linesOf('local-quorum', 'berlin', 'paris')).toEqual([]);
  expect(linesOf('local-quorum', undefined)).toEqual([]);
});
