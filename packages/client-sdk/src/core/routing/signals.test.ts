import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { onAbort } from './signals.ts';

describe('onAbort', () => {
  it('adds one listener to a signal for any number of callbacks, and removes it with the last callback', () => {
    const abort = new AbortController();
    const told: number[] = [];
    const forget = Array.from({ length: 20 }, (_, n) => onAbort(abort.signal, () => told.push(n)));
    expect(getEventListeners(abort.signal, 'abort')).toHaveLength(1);
    for (const it of forget) it();
    expect(getEventListeners(abort.signal, 'abort')).toHaveLength(0);
    onAbort(abort.signal, () => told.push(21));
    onAbort(abort.signal, () => told.push(22))();
    abort.abort();
    expect(told).toEqual([21]);
  });
});
