/**
 * Tests tombstones that no tier merge reaches. They stay while no purge rule releases them, and are dropped once one
 * does.
 */

import { describe, expect, it } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { bytes, openOn } from '../../testing/store.ts';
import type { StorageOptions } from '../options/options.ts';
import type { PurgeRule } from '../ports/job.ts';
import type { StorageEngine } from '../storage-engine.ts';

const highest = (): 'replace' => 'replace';

/** Opens a store with one run of tombstones of versions 1 to 9, and counts its compactions. */
async function held(rules: () => readonly PurgeRule[]): Promise<{ engine: StorageEngine; compactions: () => number }> {
  let compactions = 0;
  const options: StorageOptions = {
    purge: { versionAt: { offset: 0, length: 1 }, rules },
    onCompaction: ({ stage }) => void (compactions += stage === 'ended' ? 1 : 0),
  };
  const engine = await openOn(new CrashableFileSystem(), options);
  for (let i = 1; i <= 9; i++) {
    await engine.apply(bytes(`key${i}`), { meta: Uint8Array.of(i), value: undefined }, highest);
  }
  await engine.flush();
  await engine.settled();
  return { engine, compactions: () => compactions };
}

const shown = (engine: StorageEngine): number[] => {
  return [...engine.scan({ tombstones: true })].map(({ meta }) => meta[0] as number);
};

const upTo = (version: number): PurgeRule => ({ from: bytes(''), to: undefined, upTo: Uint8Array.of(version) });

describe('tombstones that no purge rule releases', () => {
  it('cause no repeated compactions, and are dropped once a rule releases them', async () => {
    let rules: readonly PurgeRule[] = [];
    const { engine, compactions } = await held(() => rules);
    expect(shown(engine)).toHaveLength(9);
    const before = compactions();
    for (let i = 0; i < 3; i++) await engine.settled();
    expect(compactions()).toBe(before);
    rules = [upTo(4)];
    await engine.settled();
    expect(shown(engine)).toEqual([5, 6, 7, 8, 9]);
    rules = [{ ...upTo(9), to: bytes('key8') }];
    await engine.settled();
    expect(shown(engine)).toEqual([8, 9]);
    rules = [upTo(9)];
    await engine.settled();
    expect(engine.stats()).toMatchObject({ runs: 0 });
    await engine.close();
  });

  it('are dropped when the caller mutates its rules in place', async () => {
    const version = Uint8Array.of(0);
    const rules: PurgeRule[] = [{ ...upTo(0), upTo: version }];
    const { engine } = await held(() => rules);
    expect(shown(engine)).toHaveLength(9);
    version[0] = 4;
    await engine.settled();
    expect(shown(engine)).toEqual([5, 6, 7, 8, 9]);
    rules[0] = upTo(9);
    await engine.settled();
    expect(engine.stats()).toMatchObject({ runs: 0 });
    await engine.close();
  });

  it('are dropped if a rule appears while they are being merged', async () => {
    let rules: readonly PurgeRule[] = [];
    let asked = 0;
    // The rule appears just after the call of `rules` with which the merge was planned.
    const { engine } = await held(() => {
      asked++;
      const now = rules;
      if (asked === 3) rules = [upTo(9)];
      return now;
    });
    expect(asked).toBeGreaterThan(3);
    expect(engine.stats()).toMatchObject({ runs: 0 });
    await engine.close();
  });

  it('stay while purge.rules throws; the error is reported and the store keeps working', async () => {
    const mood = {
      rules: (): readonly PurgeRule[] => {
        throw new Error('no rules today');
      },
    };
    const { engine } = await held(() => mood.rules());
    const cause = expect.objectContaining({ message: 'no rules today' }) as Error;
    expect(engine.stats()).toMatchObject({ state: 'open', compactionFailure: { code: 'INVALID_ARGUMENT', cause } });
    await engine.put(bytes('x'), bytes('v'));
    await engine.compact();
    expect(shown(engine)).toHaveLength(10);
    mood.rules = () => [upTo(9)];
    await engine.settled();
    expect([...engine.scan({ tombstones: true })].map(({ key }) => key)).toEqual([bytes('x')]);
    expect(engine.stats().compactionFailure).toBeUndefined();
    mood.rules = () => Promise.resolve([]) as never;
    await engine.settled();
    expect(engine.stats().compactionFailure).toBeInstanceOf(Error);
    await engine.close();
  });

  it('are dropped after the next flush once a rule releases them, without a call of compact()', async () => {
    let rules: readonly PurgeRule[] = [];
    const { engine } = await held(() => rules);
    rules = [upTo(9)];
    await engine.put(bytes('x'), bytes('v'));
    await engine.flush();
    await engine.settled();
    expect([...engine.scan({ tombstones: true })].map(({ key }) => key)).toEqual([bytes('x')]);
    await engine.close();
  });
});
