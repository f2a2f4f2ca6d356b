import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { StorageCopy } from './storage-copy.ts';

let data: string;
let copy: StorageCopy;
/** The storage makes the folder of a copy only after this. */
let begun: Promise<unknown>;
/** The storage finishes a copy only after this. */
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
    // As the engine: a second copy of the same name is refused.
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

it('makes one copy for a backup, however often it is asked', async () => {
  await copy.hold('one');
  await expect(copy.list('one')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await Promise.all([copy.make('one'), copy.make('one')]);
  const first = await copy.list('one');
  expect(first).toMatchObject({ sequence: 7, files: [{ name: 'run', bytes: 3 }] });
  expect(await copy.list('one')).toEqual(first);
  await copy.remove();
  await expect(copy.list('one')).rejects.toThrow('no copy for backup one');
});

it('removes a copy that is still being made when it is complete, and lets the next one wait for that before it holds writes', async () => {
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

it('sends a piece of a file only when the scheduler allows it', async () => {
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

it('holds writes only once for a backup, and not for another than the prepared one', async () => {
  await copy.prepare('one');
  await expect(copy.hold('two')).rejects.toMatchObject({ code: 'BACKUP_UNDER_WAY' });
  await copy.hold('one');
  await expect(copy.hold('one')).rejects.toMatchObject({ code: 'BACKUP_UNDER_WAY' });
  await copy.remove();
});

it('does not disturb a copy that the storage begins during a removal', async () => {
  let begin = () => {};
  begun = new Promise<void>((resolve) => (begin = resolve));
  await copy.hold('one');
  await copy.make('one');
  await vi.waitFor(async () => expect(await readdir(data)).toEqual(['checkpoints']));
  // A second instance removes, so that the first one still has its copy to list.
  await new StorageCopy(data, () => undefined as never).remove();
  begin();
  expect(await copy.list('one')).toMatchObject({ files: [{ name: 'run' }] });
});

it('keeps the copy as long as somebody asks for it, and refuses another backup until then', async () => {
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
