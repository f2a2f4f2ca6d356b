import { describe, expect, it } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { bytes, openOn } from '../../testing/store.ts';

describe('estimateBytes', () => {
  it('is accurate for each key range, although its neighbours in the file have very different value sizes', async () => {
    const engine = await openOn(new CrashableFileSystem(), { blockBytes: 1024 });
    const kinds = { a: [3000, 100], b: [300, 20_000], c: [3, 100], d: [2, 50_000], e: [500, 5000] } as const;
    for (const [name, [length, size]] of Object.entries(kinds)) {
      const value = new Uint8Array(size);
      await engine.batch(Array.from({ length }, (_, n) => ({ type: 'put', key: bytes(`${name}${n}`), value })));
    }
    await engine.flush();
    for (const [name, [count, size]] of Object.entries(kinds)) {
      const [from, to] = [bytes(name), bytes(`${name}~`)];
      const estimate = await engine.estimateBytes(from, to);
      expect(estimate / (count * size), name).toBeGreaterThan(0.9);
      expect(estimate / (count * size), name).toBeLessThan(1.3);
      expect(engine.approximateBytes(from, to)).toBe(estimate);
    }
    expect(await engine.estimateBytes(bytes('b~'), bytes('c'))).toBe(0);
  });
});
