import { describe, expect, it } from 'vitest';
import { CorruptionError, StorageError } from '../core/base/errors.ts';
import { packError, unpackError } from './thread-errors.ts';

/** Returns the error as another thread would receive it. */
const sent = (error: unknown): Error => unpackError(structuredClone(packError(error)));

describe('packError and unpackError', () => {
  it('keep the class, the fields and the causes of an error', () => {
    const system = Object.assign(new TypeError('bad descriptor'), { code: 'EBADF' });
    const storage = new StorageError('IO_ERROR', 'reading failed', { cause: system });
    const damage = new CorruptionError('0000000007.run', 42, 'its footer is gone', { cause: storage });
    const arrived = sent(damage);
    expect(arrived).toBeInstanceOf(CorruptionError);
    expect(arrived).toMatchObject({ code: 'CORRUPTION', file: '0000000007.run', offset: 42, what: damage.what });
    expect([arrived.message, arrived.stack]).toEqual([damage.message, damage.stack]);
    expect(arrived.cause).toBeInstanceOf(StorageError);
    expect(arrived.cause).not.toBeInstanceOf(CorruptionError);
    expect(arrived.cause).toMatchObject({ code: 'IO_ERROR', message: 'reading failed' });
    expect(storage.cause).toBe(system);
    const underneath = (arrived.cause as Error).cause;
    expect(underneath).toMatchObject({ name: 'TypeError', code: 'EBADF', message: 'bad descriptor' });
    expect((underneath as Error).cause).toBeUndefined();
  });

  it('turn a thrown string into an Error, and cut off a cycle of causes', () => {
    expect(sent('thrown')).toMatchObject({ name: 'Error', message: 'thrown' });
    const circle = new Error('round');
    circle.cause = circle;
    let depth = 0;
    for (let error: unknown = sent(circle); error instanceof Error; error = error.cause) depth++;
    expect(depth).toBe(9);
  });
});
