import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { addUp } from './outcome.ts';
import { runStages } from './stages.ts';
import type { Work } from './workloads.ts';

const explain: Work['explain'] = (error) => {
  const code = (error as Error).message;
  return code === 'defect' ? undefined : { code, isUnknown: code === 'TIMEOUT' };
};

it('every due call is counted once, and the outcomes of processes add up', async () => {
  let calls = 0;
  const call = async (): Promise<void> => {
    const code = [undefined, 'BUSY', 'BUSY', 'TIMEOUT'][calls++ % 4];
    if (code !== undefined) throw new Error(code);
  };
  const run = () => runStages({ call, explain }, [{ perSecond: 400, seconds: 0.05, timeoutMs: 100 }]);
  const { begun, leftOut, succeeded, unknown, failed, latency } = addUp([...(await run()), ...(await run())]);
  expect([begun, begun + leftOut]).toEqual([calls, 40]);
  expect([succeeded, latency.count]).toEqual([Math.ceil(calls / 4), succeeded]);
  expect([unknown, failed['TIMEOUT'] ?? 0]).toEqual([Math.floor(calls / 4), unknown]);
  expect(succeeded + unknown + (failed['BUSY'] ?? 0)).toBe(calls);
});

it('the backlog of a stage does not count for its rate, and its wait counts as latency', async () => {
  const call = async (): Promise<void> => {
    const endsAt = performance.now() + 100;
    while (performance.now() < endsAt) await setImmediate();
  };
  const outcome = addUp(await runStages({ call, explain }, [{ perSecond: 100, seconds: 0.01, timeoutMs: 100 }]));
  expect(outcome).toMatchObject({ succeeded: outcome.begun, succeededInTime: 0 });
  expect(outcome.latency.percentileNs(0) ?? Infinity).toBeGreaterThan(10e6);
});

it('an error that overload does not explain ends the run', async () => {
  const work = { call: () => Promise.reject(new Error('defect')), explain };
  await expect(runStages(work, [{ callers: 1, seconds: 0.5 }])).rejects.toThrow('not for overload');
});
