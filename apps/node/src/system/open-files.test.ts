import { describe, expect, it } from 'vitest';
import { maxConnections, openFileLimit } from './open-files.ts';

describe('the limit of open files', () => {
  it('is read from the system by openFileLimit', () => {
    expect(openFileLimit()).toBeGreaterThan(0);
  });

  it.each([
    [64, 16],
    [128, 16],
    [256, 141],
    [1024, 813],
    [20_000, 19_405],
    [Infinity, Infinity],
  ])('of %d leaves room for %d connections', (limit, connections) => {
    expect(maxConnections(limit, 3)).toBe(connections);
  });
});
