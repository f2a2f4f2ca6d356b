import { expect, it } from 'vitest';
import { isBefore } from './release.ts';

it('orders versions by their numbers', () => {
  const versions = ['0.1.0', '0.2.0', '0.9.0', '0.9.10', '0.10.0', '1.0.0'];
  for (const [index, version] of versions.entries()) {
    expect(versions.filter((other) => isBefore(other, version))).toEqual(versions.slice(0, index));
  }
});
