import { describe, expect, it, onTestFinished } from 'vitest';
import { CrashableFileSystem, MemoryManifest } from '../contract/index.ts';
import { ManualClock } from '../testing/manual-clock.ts';
import { bytes, contentsOf, openOn, valueAt } from '../testing/store.ts';
import { subdirectory } from './checkpoint/subdirectory.ts';
import { inlineJobs, noCodec, readLogFiles, StorageEngine } from './index.ts';

const NOW = 1_800_000_000_000;
const IN_SECONDS = NOW / 1000 + 3600;
const [a, b, value] = [bytes('a'), bytes('b'), bytes('new')];
const meta = Uint8Array.of(1);
const replace = (): 'replace' => 'replace';

async function openFilled(now = NOW, disk = new CrashableFileSystem()): Promise<StorageEngine> {
  const store = await openOn(disk, {}, { clock: new ManualClock(now) });
  onTestFinished(() => store.close());
  for (const key of 'abc') await store.put(bytes(key), bytes('old'));
  return store;
}

type Mistake = [call: string, message: string, make: (store: StorageEngine) => unknown];

const seconds = `got ${IN_SECONDS}`;
const mistakes: Mistake[] = [
  ['put', 'no option ttlMs', (store) => store.put(a, value, { ttlMs: 1 } as object)],
  ['put', seconds, (store) => store.put(a, value, { deadline: IN_SECONDS })],
  ['put', 'got 60000', (store) => store.put(a, value, { deadline: 60_000 })],
  ['batch', 'no option end', (store) => store.batch([{ type: 'delete-range', from: a, end: b } as never])],
  ['batch', 'no option ttl', (store) => store.batch([{ type: 'put', key: a, value, ttl: 1 } as never])],
  [
    'batch',
    seconds,
    (store) =>
      store.batch([
        { type: 'delete', key: b },
        { type: 'put', key: a, value, deadline: IN_SECONDS },
      ]),
  ],
  ['apply', 'no option expiresAt', (store) => store.apply(a, { meta, value, expiresAt: 1 } as never, replace)],
  ['apply', 'no option need', (store) => store.apply(a, { meta, value }, replace, { need: 'meta' } as never)],
  ['apply', seconds, (store) => store.apply(a, { meta, value, deadline: IN_SECONDS }, replace)],
  [
    'a merge of apply',
    seconds,
    (store) => store.apply(a, { meta, value }, () => ({ meta, value, deadline: IN_SECONDS })),
  ],
  [
    'applyBatch',
    seconds,
    (store) => store.applyBatch([a], () => [{ type: 'put', key: a, value, deadline: IN_SECONDS }]),
  ],
  ['scan', 'no option start', (store) => [...store.scan({ start: b } as object)]],
  ['the iterator of a snapshot', 'no option end', (store) => store.snapshot().iterator({ end: b } as object)],
  ['get', 'spelt latest', (store) => store.get(a, undefined, { Latest: true } as object)],
  ['checkpoint', 'no option verfy', (store) => store.checkpoint('name', { verfy: true } as object)],
  ['verify', 'no option rate', (store) => store.verify({ rate: 1 } as object)],
  ['open', 'spelt readOnly', () => openOn(new CrashableFileSystem(), { readonly: true } as object)],
];

it.each(mistakes)('%s refuses a mistake with "%s", and changes nothing', async (_, message, make) => {
  const store = await openFilled();
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining(message) as string };
  await expect(async () => make(store)).rejects.toMatchObject(refusal);
  expect([...contentsOf(store).values()]).toEqual(['old', 'old', 'old']);
});

describe('put', () => {
  it('accepts an entry from a scan as its options', async () => {
    const store = await openFilled();
    await store.put(a, value, { meta, deadline: NOW + 1000 });
    const [entry] = store.scan();
    await store.put(b, value, entry);
    expect(store.getMeta(b)).toEqual({ meta, deadline: NOW + 1000, tombstone: false });
  });

  it('accepts a deadline that has just passed', async () => {
    const store = await openFilled();
    await store.put(a, value, { deadline: NOW - 1 });
    expect(valueAt(store, 'a')).toBeUndefined();
  });

  it('accepts an early deadline if the clock is early too', async () => {
    const store = await openFilled(0);
    await store.put(a, value, { deadline: 1000 });
    expect(valueAt(store, 'a')).toBe('new');
  });

  it('accepts any deadline and unknown options if the port trustsCaller is set', async () => {
    const ports = {
      fileSystem: new CrashableFileSystem(),
      manifest: new MemoryManifest(),
      jobs: inlineJobs,
      codec: noCodec,
    };
    await using store = await StorageEngine.open({ ...ports, clock: new ManualClock(NOW), trustsCaller: true });
    await store.put(a, value, { meta, deadline: IN_SECONDS, partition: 1 } as object);
    expect(await store.readMeta(a, undefined, { partition: 1 } as object)).toMatchObject({ deadline: IN_SECONDS });
  });
});

it('readLogFiles yields a write with a deadline in seconds in a form that batch() accepts', async () => {
  const disk = new CrashableFileSystem();
  const store = await openFilled(NOW, disk);
  await store.keptLog.begin('backup');
  await store.put(a, value, { meta, deadline: IN_SECONDS, anyDeadline: true });
  const { path } = await store.keptLog.segments('backup');
  const restored = await openFilled();
  for await (const writes of readLogFiles(subdirectory(disk, path), noCodec, 0)) await restored.batch(writes);
  expect(restored.getMeta(a)).toEqual({ meta, deadline: IN_SECONDS, tombstone: true });
});
