/** The short form of `npm run e2e -- faults`: every kind of fault that this machine can have, once. */
// @module-tag thorough
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { whyNoNetworkHosts } from '../network-hosts/network-hosts.ts';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { allFaults } from './kinds/all-faults.ts';
import { fullDisk } from './kinds/machine-faults.ts';
import { type FaultsReport, printReport, shortcomings } from './report.ts';
import { runFaults } from './run-faults.ts';
import { runOnMachines } from './run-on-machines.ts';

/** All but the one that takes the longest, and that the network has no part in. */
const quickFaults = allFaults.filter((fault) => fault !== fullDisk);

const successes = 200;
/**
 * The seed is fixed, because some orders of overlapping faults leave three members without a quorum for most of a short
 * run. `npm run e2e -- faults` draws a new seed for each run.
 */
const seed = 2;

describe.each([
  ['a cluster of real processes', runFaults, allFaults, undefined],
  ['a cluster on three machines, over TLS and with tokens,', runOnMachines, quickFaults, whyNoNetworkHosts],
])('%s under faults', (_, run, faults, whyNot) => {
  let folder: TemporaryFolder;
  let report: FaultsReport | undefined;
  const short = (): string[] => {
    if (report === undefined) return ['the run did not end'];
    return shortcomings(report, { successes, shareDuringFaults: 0.2 });
  };

  beforeAll(async () => {
    if (whyNot !== undefined) return;
    folder = await makeTemporaryFolder();
    report = await run({ folder: folder.path, faults, forMs: 10_000, pace: 0.2, thinkMs: 400, successes, seed });
  }, 300_000);

  // What fell short is kept, to be looked at.
  afterAll(async () => {
    if (whyNot === undefined && short().length === 0) await folder[Symbol.asyncDispose]();
  });

  for (const { kind, lacks = whyNot } of faults) {
    it.skipIf(lacks !== undefined)(`survives: ${kind}${lacks === undefined ? '' : ` (${lacks})`}`, () => {
      const ofKind = report?.kinds.find((candidate) => candidate.kind === kind);
      expect(ofKind?.fired, folder.path).toBeGreaterThan(0);
    });
  }

  it.skipIf(whyNot !== undefined)(`keeps its guarantees, and keeps serving${whyNot ? ` (${whyNot})` : ''}`, () => {
    const told = report === undefined ? [] : printReport(report);
    expect(short(), [`histories: ${folder.path}/histories`, ...told].join('\n')).toEqual([]);
  });
});
