import { CrashableFileSystem, MemoryManifest } from '@kv/lsm-storage/contract';
import { inlineJobs, noCodec, StorageEngine } from '@kv/lsm-storage/core';
import { zeroStamp } from '@kv/quorum';
import { type CopiedRange, encodeFrame, type Message } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { recordsIn } from '../../replica/ranges/range-records.ts';
import { type RangeSenderParts, sendRange } from './range-sender.ts';

const range = { partition: 1, keyspaceId: 1 };
const handOver = { type: 'hand-over', partition: 1, since: 5 } as const;

/** The answer of the sender in the step of epoch 5, up to the point where it would read its disk. */
function answered(more: {
  readonly isForReceiver?: boolean;
  readonly isLost?: boolean;
  readonly since?: number;
}): unknown {
  const { isForReceiver = true, isLost = false, since = 5 } = more;
  const answers: Message[] = [];
  const step = { since: 5, from: 0 };
  const current = { state: {}, keyspaceById: () => ({ id: 1, mode: 'eventual' }), moveOf: () => ({ step }) };
  const parts = {
    store: { current },
    ownership: { givesTo: () => isForReceiver, owns: () => true },
    losses: { of: () => (isLost ? [{}] : []) },
  } as unknown as RangeSenderParts;
  sendRange(parts, 'receiver', range, { ...handOver, since }, (answer) => answers.push(answer));
  return answers;
}

describe('the sender of a range', () => {
  it('refuses a request for another step, or from another member', () => {
    expect(answered({ since: 4 })).toMatchObject([
      { code: 'NOT_AN_OWNER', message: expect.stringContaining('no such step') as string },
    ]);
    expect(answered({ isForReceiver: false })).toMatchObject([{ code: 'NOT_AN_OWNER' }]);
  });

  it('hands nothing over while it owns the range and something of it is lost on its disk', () => {
    expect(answered({ isLost: true })).toMatchObject([{ code: 'STORAGE_DAMAGED' }]);
  });
});

describe('a page of a copy', () => {
  const header = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: zeroStamp };
  const current = {
    state: {},
    keyspaceById: () => ({ id: 1, mode: 'eventual' }),
    moveOf: () => ({ step: { since: 5 } }),
  };
  const ownership = { givesTo: () => true, owns: () => true };
  const sizes = [900_000, 3_900_000, 10, 10];
  const keys = sizes.map((_, key) => Uint8Array.of(key + 1));

  it.each(['next', 'named'])('fits into a frame, however large one of the %s entries is', async (which) => {
    const [fileSystem, manifest] = [new CrashableFileSystem(), new MemoryManifest()];
    const clock = { now: () => 0, pause: () => Promise.resolve() };
    const engine = await StorageEngine.open({ fileSystem, manifest, jobs: inlineJobs, codec: noCodec, clock });
    const { storageKey } = recordsIn({ mode: 'eventual' });
    for (const [at, key] of keys.entries()) {
      await engine.put(storageKey(range, key), new Uint8Array(sizes[at] as number));
    }
    const losses = { of: () => [] };
    const parts = { engine, store: { current }, ownership, losses } as unknown as RangeSenderParts;
    const got: Uint8Array[] = [];
    const pages: number[] = [];
    for (let isLast = false; !isLast; ) {
      const after = got.at(-1);
      const wanted = which === 'named' ? { keys: keys.slice(got.length) } : { keys: [], ...(after && { after }) };
      const request = { type: 'copy-range', partition: 1, since: 5, maxBytes: 1_000_000, ...wanted } as const;
      const page = await new Promise<Message>((reply) => sendRange(parts, 'receiver', range, request, reply));
      expect(() => encodeFrame(header, page)).not.toThrow();
      const { entries, isLast: isEnd } = page as CopiedRange;
      got.push(...entries.map(({ key }) => Uint8Array.from(key)));
      pages.push(entries.length);
      isLast = isEnd;
    }
    expect(got).toEqual(keys);
    // The large entry does not fit behind the first one, and fills a page alone. The last two share a page.
    expect(pages).toEqual([1, 1, 2]);
    await engine.close();
  });
});
