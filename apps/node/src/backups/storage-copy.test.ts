import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { StorageCopy } from './storage-copy.ts';

let data: string;
let copy: StorageCopy;
/** The fake storage creates the folder of a copy only after this promise resolves. */
let begun: Promise<unknown>;
/** The fake storage finishes a copy only after this promise resolves. */
let flushed: Promise<unknown>;
/** The steps that wait for the node's scheduler. */
let scheduled: (() => void)[];
beforeEach(async () => {
  scheduled = [];
  data = await mkdtemp(join(tmpdir(), 'kv-storage-copy-'));
  begun = Promise.resolve();
  flushed = Promise.resolve();
  const make = async (name: string): Promise<number> => {
    await mkdir(join(data, 'checkpoints'), { recursive: true });
    await begun;
    // Like the engine, this rejects a second copy with the same name.
    await mkdir(join(data, 'checkpoints', name));
    await flushed;
    await writeFile(join(data, 'checkpoints', name, 'run'), 'abc');
    return 7;
  };
  const copies = {
    hold: () => Promise.resolve(),
    release: () => true,
    inBackground: (step: () => unknown) => new Promise<void>((run) => scheduled.push(run)).then(step),
    make: (name: string) => ({ decided: Promise.resolve(), complete: make(name) }),
  };
  copy = new StorageCopy(data, () => copies as never);
});
afterEach(async () => {
  vi.useRealTimers();
  await rm(data, { recursive: true });
});

it('StorageCopy.make creates only one copy per backup, even if called twice', async () => {
  await copy.hold('one');
  await expect(copy.list('one')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await Promise.all([copy.make('one'), copy.make('one')]);
  const first = await copy.list('one');
  expect(first).toMatchObject({ sequence: 7, files: [{ name: 'run', bytes: 3 }] });
  expect(await copy.list('one')).toEqual(first);
  await copy.remove();
  await expect(copy.list('one')).rejects.toThrow('no copy for backup one');
});

it('StorageCopy.remove deletes an unfinished copy once it is complete, and the next prepare waits for the completion', async () => {
  const folders = () => readdir(join(data, 'checkpoints'));
  let flush = () => {};
  flushed = new Promise<void>((resolve) => (flush = resolve));
  await copy.hold('one');
  await copy.make('one');
  await vi.waitFor(async () => expect(await folders()).toEqual(['kv-backup-one']));
  await copy.remove();
  expect(await folders()).toEqual(['kv-backup-one']);
  const prepared = vi.fn();
  const preparing = copy.prepare('two').then(prepared);
  expect(await folders()).toEqual(['kv-backup-one']);
  expect(prepared).not.toHaveBeenCalled();
  flush();
  await preparing;
  await copy.hold('two');
  await copy.make('two');
  await vi.waitFor(async () => expect(await folders()).toEqual(['kv-backup-two']));
  expect(await copy.list('two')).toMatchObject({ files: [{ name: 'run' }] });
});

it('StorageCopy.read sends each chunk of a file only when the scheduler allows it', async () => {
  await copy.hold('one');
  await copy.make('one');
  await copy.list('one');
  const sent = vi.fn();
  const sending = buffer(copy.read('one', 'run').pieces).then(sent);
  await vi.waitUntil(() => scheduled.length > 0);
  expect(sent).not.toHaveBeenCalled();
  scheduled[0]?.();
  await sending;
  expect(sent).toHaveBeenCalledWith(Buffer.concat([Buffer.from('abc'), createHash('sha256').update('abc').digest()]));
});

it('StorageCopy.hold rejects a second call, and a backup other than the prepared one', async () => {
  await copy.prepare('one');
  await expect(copy.hold('two')).rejects.toMatchObject({ code: 'BACKUP_UNDER_WAY' });
  await copy.hold('one');
  await expect(copy.hold('one')).rejects.toMatchObject({ code: 'BACKUP_UNDER_WAY' });
  await copy.remove();
});

it('StorageCopy.remove does not disturb a checkpoint that the storage is about to create', async () => {
  let begin = () => {};
  begun = new Promise<void>((resolve) => (begin = resolve));
  await copy.hold('one');
  await copy.make('one');
  await vi.waitFor(async () => expect(await readdir(data)).toEqual(['checkpoints']));
  // A second instance calls remove(), so that the first instance can still list its copy.
  await new StorageCopy(data, () => undefined as never).remove();
  begin();
  expect(await copy.list('one')).toMatchObject({ files: [{ name: 'run' }] });
});

it('StorageCopy keeps a copy while requests for it arrive, and rejects another backup until the copy expires', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  await copy.hold('one');
  for (let minutes = 0; minutes < 100; minutes += 2) {
    vi.advanceTimersByTime(120_000);
    expect(copy.release('one')).toBe(true);
  }
  await expect(copy.hold('two')).rejects.toMatchObject({ code: 'BACKUP_UNDER_WAY' });
  vi.advanceTimersByTime(180_000);
  await copy.hold('two');
  expect(() => copy.release('one')).toThrow('no copy for backup one');
});
