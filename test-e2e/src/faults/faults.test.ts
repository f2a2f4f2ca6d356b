/** The short form of `npm run e2e -- faults`: every kind of fault that this machine can have, once. */
// @module-tag thorough
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { allFaults } from './kinds/all-faults.ts';
import { type FaultsReport, printReport, shortcomings } from './report.ts';
import { runFaults } from './run-faults.ts';

const successesDuringFaults = 500;
/**
 * The seed is fixed, because some orders of overlapping faults leave the members without a quorum for most of a short
 * run. `npm run e2e -- faults` draws a new seed for each run.
 */
const seed = 2;

describe('a cluster of real processes under faults', () => {
  let folder: TemporaryFolder;
  let report: FaultsReport | undefined;
  const short = (): string[] => {
    if (report === undefined) return ['the run did not end'];
    // The share of operations that meet their deadlines depends on the machine, so only the long form bounds it.
    return shortcomings(report, { successes: successesDuringFaults, shareDuringFaults: 0 });
  };

  beforeAll(async () => {
    folder = await makeTemporaryFolder();
    const load = { forMs: 10_000, pace: 0.2, thinkMs: 400, successesDuringFaults };
    report = await runFaults({ ...load, folder: folder.path, faults: allFaults, seed });
  }, 300_000);

  // What fell short is kept, to be looked at.
  afterAll(async () => {
    if (short().length === 0) await folder[Symbol.asyncDispose]();
  });

  for (const { kind, lacks } of allFaults) {
    it.skipIf(lacks !== undefined)(`survives: ${kind}${lacks === undefined ? '' : ` (${lacks})`}`, () => {
      const ofKind = report?.kinds.find((candidate) => candidate.kind === kind);
      expect(ofKind?.fired, folder.path).toBeGreaterThan(0);
    });
  }

  it('keeps its guarantees, and keeps serving', () => {
    const told = report === undefined ? [] : printReport(report);
    expect(short(), [`histories: ${folder.path}/histories`, ...told].join('\n')).toEqual([]);
    expect(report?.counts.duringFaults.succeeded, told.join('\n')).toBeGreaterThanOrEqual(successesDuringFaults);
  });
});
