import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { RequestError } from '../../base/errors.ts';
import { SharedReads, type SharedReadsParts } from './shared-reads.ts';

it('watchers share a repairing read across data centres, unless that read began before they asked', async () => {
  const refusals: ((error: RequestError) => void)[] = [];
  const reads = new SharedReads({
    coordinator: { get: (_: unknown, __: unknown, refused: () => void) => refusals.push(refused) },
    topology: () => ({ keyspaceById: () => ({ name: 'orders' }) }),
  } as unknown as SharedReadsParts);
  const ask = async (): Promise<Promise<unknown>[]> => {
    const asked = Array.from({ length: 100 }, () => reads.repairFrom('owner', 1, Uint8Array.of(1)));
    await setImmediate();
    return asked;
  };
  const [early, late] = [await ask(), await ask()];
  for (const [index, asked] of [early, late].entries()) {
    expect(refusals).toHaveLength(index + 1);
    refusals[index]!(new RequestError('NOT_READY', 'it is starting'));
    expect(new Set(await Promise.all(asked))).toEqual(new Set([undefined]));
    await setImmediate();
  }
  expect(refusals).toHaveLength(2);
});
