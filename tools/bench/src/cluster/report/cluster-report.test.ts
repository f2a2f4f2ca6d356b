import { describe, expect, it } from 'vitest';
import { documentBytes } from '../../measurement/documents.ts';
import type { Platform } from '../../measurement/platform.ts';
import type { EngineName } from '../engines.ts';
import type { Sample } from '../run/campaign.ts';
import { makeReport } from './cluster-report.ts';
import { targets } from './cluster-targets.ts';
import { makeClusterTable } from './figures-table.ts';
import { describeTable } from './print-report.ts';

function sample(workload: string, engine: EngineName, opsPerSecond: number, round = 1): Sample {
  const latencies = { p50Us: 100, p99Us: 1e6 / opsPerSecond, p999Us: 3000 };
  const speed = { ...latencies, seconds: 1, operations: opsPerSecond, opsPerSecond, clientCpuUs: 20 };
  const diskReadsPerOperation = workload === 'get-cold' ? 1.25 : undefined;
  const measurement = { ...speed, nodesCpuUs: undefined, diskReadsPerOperation, options: 'none' };
  return { workload, engine, valueBytes: 100, round, measurement };
}

const platform: Platform = {
  node: '20',
  system: 'linux',
  cpu: 'one',
  cores: 2,
  memoryBytes: 2 ** 30,
  folder: '/x',
  fileSystem: { type: 'ext4', inMemory: false, freeBytes: 1 },
  ceiling: { fdatasyncMs: 1, writeMBs: 1, read16kUs: 1 },
};
const run = { quick: false, startedAt: '2026-01-02T03:04', seconds: 1, platform, versions: {} };
const facts = { ...run, memoryBudgetMib: 256, missing: [], skipped: [] };

describe('a report', () => {
  it('has medians and ratios, and judges the targets by them', () => {
    const samples = [
      ...[500, 100, 600].map((speed, round) => sample('put', 'ours', speed, round)),
      ...[1000, 1000, 1000].map((speed, round) => sample('put', 'ceiling', speed, round)),
    ];
    const report = makeReport(facts, { samples, failures: [] });
    expect(report.rows.map((row) => [row.engine, row.callers, row.opsPerSecond, row.rounds])).toEqual([
      ['ours', 64, 500, 3],
      ['ceiling', 64, 1000, 3],
    ]);
    expect(report.ratios).toEqual([{ workload: 'put', valueBytes: 100, against: 'ceiling', ratio: 0.5 }]);
    expect(report.targets).toMatchObject([{ workload: 'put', against: 'ceiling', measured: 0.5, reached: 'must' }]);
  });

  it('becomes a table with each peer beside our row of the same workload', () => {
    const samples = [sample('put', 'ours', 500), sample('get-one', 'ours', 2000), sample('get-one', 'etcd', 1000)];
    const lines = makeClusterTable(makeReport(facts, { samples, failures: [] })).split('\n');
    expect(lines.slice(2, 6).map((line) => line.replace(/ +/g, ' ').replace(/-+/g, '-'))).toEqual([
      '| workload | values | ours | etcd | our p99 | our CPU time |',
      '| - | -: | -: | -: | -: | -: |',
      '| `put` | 100 B | 500 | | 2 ms | |',
      '| `get-one` | 100 B | 2,000 | 1,000 | 500 µs | |',
    ]);
  });

  it('states the sizes and the disk reads in the table of cold data', () => {
    const report = makeReport(facts, { samples: [sample('get-cold', 'ours', 100)], failures: [] });
    const table = makeClusterTable(report, true);
    expect(table).toMatch(
      /2,560 MiB, or 3\d\d MiB after compression. Our memory budget is 3\d MiB, .* MongoDB 256 MiB/,
    );
    expect(table).toMatch(/our disk reads \|\n.*\n\| `get-cold` .* 1\.25 \|/);
  });

  it('judges no target by a row in which the ceiling was slower than ours', () => {
    const samples = [sample('put', 'ours', 200), sample('put', 'ceiling', 100)];
    const report = makeReport(facts, { samples, failures: [] });
    expect(report.ratios).toMatchObject([{ ratio: 2, void: true }]);
    expect(report.targets).toEqual([]);
    expect(describeTable(report, { valueBytes: 100, cold: false }).join('\n')).toContain('2.00 × (void)');
  });

  it('has a table of its own for cold data, with the reads of the disk', () => {
    const samples = [sample('put', 'ours', 200), sample('get-cold', 'ours', 100)];
    const table = describeTable(makeReport(facts, { samples, failures: [] }), { valueBytes: 100, cold: true });
    expect(table).toEqual([
      '\nvalues of 100 B, 1 ms for each read of the disk',
      expect.stringMatching(/^Each node holds 2,560 MiB, or .* after compression/),
      expect.stringMatching(/disk reads\/op$/),
      expect.stringMatching(/^get-cold +ours .* 1\.25$/),
    ]);
  });
});

describe('the figures to reach', () => {
  it('compare the CPU time of many keys with that of a few', () => {
    const costing = (workload: string, nodesCpuUs: number): Sample => {
      const one = sample(workload, 'ours', 100);
      return { ...one, valueBytes: documentBytes, measurement: { ...one.measurement, nodesCpuUs } };
    };
    const samples = [costing('strong-put-wide', 600), costing('strong-put-few', 400)];
    expect(makeReport(facts, { samples, failures: [] }).targets).toMatchObject([{ measured: 1.5, reached: 'must' }]);
  });

  it('are aimed higher than they must be, or lower where less is better', () => {
    for (const { figure, must, aim } of targets)
      expect(aim < must).toBe(['p99', 'time', 'cpu', 'memory'].includes(figure ?? ''));
  });
});
