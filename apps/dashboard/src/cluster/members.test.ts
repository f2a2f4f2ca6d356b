import { expect, it } from 'vitest';
import type { ClusterActivity, Status } from '../api/types.ts';
import { type Member, membersOf } from './members.ts';

it('derives the busy cores from two reports of one run of a member', () => {
  let members: Member[] = [];
  const busyAfter = (uptimeMs: number, processorMs: number, generation = 1) => {
    const status: object = { members: [{ id: 'a', name: 'a', state: 'alive', generation }] };
    const activity: object = { members: [{ id: 'a', state: 'reported', uptimeMs, process: { processorMs } }] };
    members = membersOf(status as Status, activity as ClusterActivity, members);
    return members[0]?.busyCores;
  };
  const seen = [busyAfter(1000, 900), busyAfter(3000, 1400), busyAfter(3000, 1400), busyAfter(4000, 100, 2)];
  expect(seen).toEqual([undefined, 0.25, 0.25, undefined]);
});
