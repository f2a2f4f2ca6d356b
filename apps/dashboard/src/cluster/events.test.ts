import { expect, it } from 'vitest';
import type { Plan } from '../api/types.ts';
import { eventsBetween } from './events.ts';

const still: Plan = { epoch: 1, state: 'still', copies: { left: 0, moved: 0, ideal: 0 }, members: [], waitingFor: [] };
const lookAt = (partitions: number | undefined) => ({ members: [], plan: { ...still, partitions } });

it('tells of a split, but not when another node answers that is behind or of an earlier release', () => {
  expect(eventsBetween(lookAt(512), lookAt(1024), 0)).toMatchObject([
    { text: 'The 512 partitions have split into 1,024' },
  ]);
  for (const before of [undefined, 512, 1024]) expect(eventsBetween(lookAt(before), lookAt(512), 0)).toEqual([]);
});
