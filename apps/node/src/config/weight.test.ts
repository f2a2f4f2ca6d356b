import { tmpdir } from 'node:os';
import { diskSpaceOf } from '@kv/lsm-storage';
import { expect, it, vi } from 'vitest';
import { updateWeight, weightIn } from './weight.ts';

const data = tmpdir();

it('weightIn returns the configured weight, or derives it from the disk size and ignores small changes', () => {
  expect([undefined, 2.5].map((weight) => weightIn({ weight, data }))).toEqual([undefined, 2.5]);
  const byDisk = weightIn({ weight: 'disk', data }) ?? 0;
  const size = Math.min(1000, Math.max(0.01, diskSpaceOf(data).total / 1e11));
  expect(byDisk / size).toBeCloseTo(1, 1);
  const present = [0.7, 0.9, 1.1, 1.5].map((times) => byDisk * times);
  const next = present.map((weight) => weightIn({ weight: 'disk', data }, weight));
  expect(next).toEqual([byDisk, present[1], present[2], byDisk]);
});

it('updateWeight requests a changed weight, and logs a warning if the request fails', () => {
  const asked: unknown[] = [];
  const warned: unknown[] = [];
  const log = { warn: (_: string, fields?: object) => void warned.push(fields) };
  const topology = { member: () => ({ id: 'one', name: 'node-1', address: '', weight: 1 }), state: {} };
  const tell = (weight: number | undefined, outcome: string): void => {
    const changeMembers = (change: unknown, _timeoutMs: number, done: (result: never) => void): void => {
      asked.push(change);
      done({ outcome } as never);
    };
    updateWeight({ id: 'one', topology, changeMembers } as never, { weight, data }, log);
  };
  tell(undefined, 'changed');
  tell(1, 'changed');
  expect(asked).toEqual([]);
  tell(2, 'changed');
  expect(asked).toEqual([{ kind: 'weigh', name: 'node-1', weight: 2 }]);
  expect(warned).toEqual([]);
  tell(2, 'unavailable');
  expect(warned).toEqual([{ weight: 2, present: 1, reason: 'unavailable' }]);
});

it("updateWeight does not change the weight of a node that shares its server's weight with other nodes", () => {
  const members = ['one', 'two'].map((id, port) => ({ id, name: id, address: `a:${port}`, rack: 'a', weight: 1 }));
  const elastic = { spread: [{ keyspaceId: 0, dataCentre: 'weights:divided', copies: 0 }] };
  const member = {
    id: 'one',
    topology: { member: () => members[0], state: { members, elastic } },
    changeMembers: vi.fn(),
  };
  const log = { warn: vi.fn() };
  updateWeight(member as never, { weight: 2, data }, log);
  expect(log.warn).not.toHaveBeenCalled();
  updateWeight(member as never, { weight: 3, data }, log);
  expect(log.warn).toHaveBeenCalledWith('weight-not-changed', expect.objectContaining({ weight: 3, present: 2 }));
  expect(member.changeMembers).not.toHaveBeenCalled();
});
