import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { nameOfRange } from '../../base/range.ts';
import { unsliced, VirtualTime } from '../../testing/virtual-time.ts';
import { HintReplayer } from './hint-replayer.ts';

it('hints for a range that their owner is receiving are replayed once it has the range', async () => {
  const range = { partition: 1, keyspaceId: 1 };
  const nothing = new Uint8Array(0);
  const hint = { ...range, intendedOwner: 'owner', key: Uint8Array.of(1), record: { meta: nothing, value: nothing } };
  const call = vi.fn(() => Promise.resolve({ type: 'replica-write-reply' }));
  let step: object | undefined = { to: 'owner' };
  const replayer = new HintReplayer({
    scheduler: unsliced.scheduler,
    ...{
      clock: new VirtualTime(),
      backupBarrier: { areHeld: false },
      counters: { hintsReplayed: 0 },
      ready: () => true,
    },
    hints: {
      groups: [],
      ledger: { owners: ['owner'], rangesOf: () => [nameOfRange(range)] },
      reader: { page: async () => [hint] },
      remove: () => undefined,
    },
    membership: { stateOf: () => 'alive' },
    peers: { call },
    topology: () => ({
      state: { partitions: 8 },
      keyspaceById: () => ({}),
      owners: () => ['owner'],
      moveOf: () => ({ step }),
    }),
  } as unknown as ConstructorParameters<typeof HintReplayer>[0]);
  replayer.tick();
  await setImmediate();
  expect(call).not.toHaveBeenCalled();
  step = undefined;
  replayer.tick();
  await setImmediate();
  expect(call).toHaveBeenCalledTimes(1);
});
