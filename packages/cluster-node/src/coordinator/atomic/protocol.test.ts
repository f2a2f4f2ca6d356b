// @module-tag thorough
import { setImmediate } from 'node:timers/promises';
import { noOperations } from '@kv/quorum';
import type { StepAction } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { committedVersionIn } from '../../base/intents.ts';
import { AtomicModel, modelRules } from '../../testing/atomic-model.ts';
import { withoutExpired } from '../strong/register-change.ts';
import { applyStep } from './apply-step.ts';
import { readPastIntent } from './protocol.ts';

type Rules = typeof modelRules;
type Applied = ReturnType<typeof applyStep>;

const turn = () => setImmediate();
const seeds = Number(process.env['KV_MODEL_SEEDS'] ?? 300);

/** Changes what one kind of step does to a register. */
function altering(
  kind: StepAction['kind'],
  alter: (applied: Applied, ...given: Parameters<typeof applyStep>) => Applied,
): Partial<Rules> {
  return {
    applyStep: (step, ...rest) => {
      const applied = applyStep(step, ...rest);
      return step.action.kind === kind ? alter(applied, step, ...rest) : applied;
    },
  };
}

const bugs: Record<string, Partial<Rules>> = {
  'a reader does not read the key again after the primary key': {
    readPastIntent: async (registers, key, found, intent) => {
      const isCommitted = committedVersionIn((await registers.read(intent.primary)).value, intent.attempt);
      return isCommitted ? readPastIntent(registers, key, found, intent) : found;
    },
  },
  'an intent is removed without an abort at the primary key': altering('abort', ({ result }) => ({ result })),
  'an aborted attempt may still commit': altering('decide', (applied, step, context, current) =>
    applied.result.outcome === 'aborted'
      ? applyStep(step, context, current && { ...current, memory: noOperations })
      : applied,
  ),
  'a late step holds a key again after its release': altering(
    'release',
    ({ next, result }, _step, _context, current) => ({
      next: next && { ...next, memory: current?.memory ?? noOperations },
      result,
    }),
  ),
  'a coordinator reports a conflict that the primary key does not remember': altering('decide', (applied) =>
    applied.result.outcome === 'conflict' ? { result: applied.result } : applied,
  ),
  'a coordinator takes an unanswered commit for a failed one': {
    answerOf: (answer) => (answer.outcome === 'unknown' ? { ...answer, outcome: 'unavailable' } : answer),
  },
  'the primary key forgets a commit before the other keys are released': altering('decide', ({ next, result }) => ({
    next: next && result.outcome === 'committed' ? { ...next, atomic: undefined } : next,
    result,
  })),
  'a value expires under a pending intent': {
    withoutExpired: (current, nowMs) => {
      const bare = current && { ...current, atomic: undefined };
      const live = withoutExpired(bare, nowMs);
      return live === bare || live === undefined ? current : { ...live, atomic: current?.atomic };
    },
  },
  'a change of a single key ignores an intent': {
    changeOnce: (change) => (current) => modelRules.changeOnce(change)(current && { ...current, atomic: undefined }),
  },
};

describe('the protocol of atomic changes, with dying and duplicated coordinators', () => {
  it('agrees with a sequential execution', async () => {
    let commits = 0;
    for (let seed = 1; seed <= seeds; seed += 1) {
      const model = new AtomicModel(seed);
      expect(await model.run(turn), `seed ${seed}`).toEqual([]);
      commits += model.commits;
    }
    expect(commits).toBeGreaterThan(seeds);
  }, 1_200_000);

  it.each(Object.entries(bugs))('fails if %s', async (_, bug) => {
    for (let seed = 1; seed <= 5000; seed += 1) {
      if ((await new AtomicModel(seed, { ...modelRules, ...bug }).run(turn)).length > 0) return;
    }
    expect.fail('no seed shows the bug');
  });
});
