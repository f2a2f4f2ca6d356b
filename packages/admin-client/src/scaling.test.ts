import { expect, it } from 'vitest';
import { describeScaling, type ScalingDetails } from './scaling.ts';

const describe = (scaling: ScalingDetails) => describeScaling(scaling, (inMs) => `T+${inMs}`);

it('says what holds the size, until when, and how long growing would take', () => {
  const decision = {
    members: 6,
    hold: { because: 'a peak needed 6 nodes', forMs: 50_400_000 },
    growth: { members: 9, ms: 660_000 },
  };
  expect(describe({ decision, bounds: { min: 3, max: 12, setBy: 'options' } })).toEqual([
    'the size stays for about 14 hours, until T+50400000: a peak needed 6 nodes',
    'growing to 9 nodes would take about 11 minutes once the servers run',
    'the bounds are 3 to 12 nodes, from --autoscale',
  ]);
});

it('names a shortage first, and leaves that may be cancelled', () => {
  const decision = { members: 9, needed: 15, growth: { members: 9, ms: 0 } };
  expect(describe({ decision, automaticLeaves: ['node-4'], bounds: { min: 3, max: 9, setBy: 'operator' } })).toEqual([
    'the cluster needs 15 nodes, but is limited to fewer',
    'node-4 is leaving, and stays if the load returns',
    'growing to 9 nodes takes about 1 s once the servers run',
    'the bounds are 3 to 9 nodes, from kv autoscaler bounds',
  ]);
});

it('names the racks that need a server, and the command that forgets the floor', () => {
  expect(describe({ decision: { members: 9, racks: ['b', 'c'] } })).toEqual([
    'the load needs a server in the rack b, and one in c',
  ]);
  expect(describe({ decision: { members: 6, hold: { by: 'floor', because: 'a peak' } } })).toEqual([
    'the size stays: a peak; if that load will not return, run kv autoscaler forget',
  ]);
});

it('gives no time for a hold without an end, and says nothing for an empty decision', () => {
  expect(describe({ decision: { members: 3, hold: { because: 'the minimum is 3 nodes' } } })).toEqual([
    'the size stays: the minimum is 3 nodes',
  ]);
  expect(describe({ decision: { members: 3 } })).toEqual([]);
});

it('describeScaling names idle cores only when it advises growth and does not act', () => {
  const idleCores = [{ host: 'a', cores: 8, nodes: ['a1', 'a2'], advised: 4 }];
  const linesFor = (members: number, acts: boolean) =>
    describeScaling({ members: 3, decision: { members, acts } }, String, idleCores);
  expect(linesFor(5, false)).toEqual([
    'server a has 8 cores, and its nodes use 2. To use more: kv invite a --per-machine 4',
  ]);
  expect([...linesFor(3, false), ...linesFor(5, true)]).toEqual([]);
});
