/** Fallbacks replace silent owners one for one, and never an owner that is only busy. */
import { describe, expect, it } from 'vitest';
import { ReadOperation } from './read-operation.ts';
import { WriteOperation } from './write-operation.ts';

const plan = {
  replicas: ['a', 'b', 'c'],
  needed: 2,
  epoch: 1,
  sloppy: true,
  fallbacks: ['x', 'y', 'z'],
  coordinator: 'a',
};
const version = { ms: 1, counter: 0, actor: 'a'.repeat(32) };
const nothing = { version: undefined };

describe('WriteOperation with busy owners', () => {
  function refusedBy(write: WriteOperation, owner: string) {
    write.markBusy(owner);
    return write.fail(owner, 'refused', 'BUSY', 0);
  }

  it('asks a fallback for a silent owner, but not for a busy owner', () => {
    const write = new WriteOperation(plan, version, 0);
    write.start();
    write.acknowledge('a', version, 0);
    expect(refusedBy(write, 'b')).toEqual([]);
    expect(write.late(['c'])).toEqual([{ type: 'hint', to: 'x', intendedOwner: 'c' }]);
    expect(write.hinted('x', 'c', version, 0)).toMatchObject([
      { result: { outcome: 'applied' } },
      { type: 'hint', to: 'a', intendedOwner: 'b' },
    ]);
  });

  it('ends at once if too many owners are busy', () => {
    const write = new WriteOperation(plan, version, 0);
    write.start();
    write.acknowledge('a', version, 0);
    refusedBy(write, 'b');
    expect(refusedBy(write, 'c')[0]).toMatchObject({ result: { outcome: 'unknown' } });
  });
});

describe('ReadOperation with busy owners', () => {
  function refusedBy(read: ReadOperation<string>, owner: string) {
    read.markBusy(owner);
    return read.fail(owner, 'refused', 'BUSY', 0);
  }

  it('asks a fallback for an owner that is down, while another owner is busy', () => {
    const read = new ReadOperation<string>({ ...plan, down: ['c'] }, 0);
    read.start();
    read.receive('a', nothing, 0);
    expect(refusedBy(read, 'b')).toEqual([{ type: 'fetch-hint', from: 'x' }]);
  });

  it('ends at once if too many owners are busy', () => {
    const read = new ReadOperation<string>(plan, 0);
    read.start();
    read.receive('a', nothing, 0);
    expect(refusedBy(read, 'b')).toMatchObject([{ type: 'fetch', from: 'c' }]);
    expect(refusedBy(read, 'c')).toMatchObject([{ result: { outcome: 'unavailable' } }]);
  });

  it('asks one more fallback for each owner that falls silent', () => {
    const read = new ReadOperation<string>(plan, 0);
    read.start();
    expect([read.late(1), read.late(1), read.late(2)]).toEqual([
      [{ type: 'fetch-hint', from: 'x' }],
      [],
      [{ type: 'fetch-hint', from: 'y' }],
    ]);
  });
});
