import { expect, it } from 'vitest';
import { absent, corrupt, Ledger, type Step, type Store } from './ledger.ts';

const store: Store = {
  write: (_, number) => Promise.resolve({ number }),
  read: () => Promise.resolve({ number: absent }),
};
const failing: Store = { ...store, write: () => Promise.reject(new Error('timeout')) };

async function written(steps: Step[], times: number) {
  const ledger = new Ledger(steps);
  for (let time = 0; time < times; time += 1) await ledger.write(store, 'a');
  return ledger;
}

async function allowedReads(ledger: Ledger, isSloppy = false) {
  const allowed = [];
  for (const number of [corrupt, absent, 1, 2, 3, 4, 5]) {
    await ledger.read({ ...store, read: () => Promise.resolve({ number, isSloppy }) }, 'a');
    if (ledger.wrongReads.pop() === undefined) allowed.push(number);
  }
  return allowed;
}

it('a read may find the last acknowledged write, or a later one that failed', async () => {
  const ledger = await written(['set'], 3);
  await expect(ledger.write(failing, 'a')).rejects.toThrow('timeout');
  expect(await allowedReads(ledger)).toEqual([3, 4]);
});

it('a read may miss a write that is acknowledged while the read runs', async () => {
  const ledger = await written(['set'], 1);
  await ledger.read({ ...store, read: () => ledger.write(store, 'a').then(() => ({ number: 1 })) }, 'a');
  expect(ledger).toMatchObject({ wrongReads: [], sloppyMisses: 0 });
});

it('a sloppy read may miss writes, but may not find a value that nobody wrote', async () => {
  const ledger = await written(['set'], 2);
  expect(await allowedReads(ledger, true)).toEqual([absent, 1, 2]);
  expect(ledger.sloppyMisses).toBe(2);
});

it('a key may be absent before its first write, after a deletion, and once it expires', async () => {
  expect(await allowedReads(await written(['set'], 0))).toEqual([absent]);
  expect(await allowedReads(await written(['set', 'delete'], 2))).toEqual([absent]);
  expect(await allowedReads(await written(['set-for-a-moment'], 1))).toEqual([absent, 1]);
});

it('a pending write may take effect after later ones', async () => {
  const ledger = await written(['set', 'set', 'set', 'delete'], 1);
  await ledger.write({ ...store, write: () => Promise.resolve('pending') }, 'a');
  await ledger.write(store, 'a');
  await ledger.write(store, 'a');
  expect(await allowedReads(ledger)).toEqual([absent, 2, 3]);
});

it('a counter lies between its acknowledged sum and the number of increments', async () => {
  const ledger = await written(['set'], 1);
  await expect(ledger.write(failing, 'a')).rejects.toThrow('timeout');
  await ledger.write({ ...store, write: () => Promise.resolve({ number: 2 }) }, 'a');
  expect(await allowedReads(ledger)).toEqual([2, 3]);
});

it.each([
  ['set', 2, []],
  ['set', 1, ['a had write 1 after write 2']],
  ['set', 3, ['a had write 3 after write 2']],
  ['set', absent, ['a had no value after write 2']],
  ['set', corrupt, ['a had a corrupt value after write 2']],
  ['set-for-a-moment', absent, []],
  ['set-for-a-moment', 2, ['a had write 2 after write 2']],
] as const)('after two writes of the kind %s, a last read of %i reports %j', async (step, number, lost) => {
  const ledger = await written([step], 2);
  expect(await ledger.findLost(() => Promise.resolve({ number }))).toEqual(lost);
});
