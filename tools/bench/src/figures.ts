/** Writes the figures of a report into the manual: `node tools/bench/dist/figures.js REPORT.json`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type AutoscaleReport, plotWeek } from './autoscale/autoscale-report.ts';
import type { ClusterReport } from './cluster/report/cluster-report.ts';
import { makeClusterTable } from './cluster/report/figures-table.ts';
import { findWorkload } from './cluster/workloads/all-workloads.ts';
import { plotElastic } from './elastic/elastic-plot.ts';
import { type ElasticReport, makeElasticTables } from './elastic/elastic-report.ts';
import { type LatencyReport, makeLatencyTable, plotLatency } from './latency/latency-report.ts';
import { makeRoutineTable, type RoutineReport } from './routine/routine-report.ts';
import { makeScaleTable, plotScale, type ScaleReport } from './scale/scale-report.ts';
import { makeSkewTable, type SkewReport } from './skew/skew-suite.ts';
import { makeStorageTable } from './storage/report/figures-table.ts';
import { plotRatios } from './storage/report/plot-ratios.ts';
import type { StorageReport } from './storage/report/storage-report.ts';
import { makeZonesTables, type ZonesReport } from './zones/zones-suite.ts';

const root = join(import.meta.dirname, '../../..');

function writeTable(file: string, table: string, name = 'benchmark'): void {
  const [begin, end] = [`<!-- figures:${name} -->`, `<!-- /figures:${name} -->`];
  const page = readFileSync(join(root, file), 'utf8');
  const [from, to] = [page.indexOf(begin), page.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`${file} needs the markers ${begin} and ${end}`);
  writeFileSync(join(root, file), `${page.slice(0, from + begin.length)}\n\n${table}\n\n${page.slice(to)}`);
  console.log(`wrote ${file}`);
}

const [, , file] = process.argv;
if (file === undefined) throw new Error('name the report: figures.js REPORT.json');
const report = JSON.parse(readFileSync(file, 'utf8')) as
  | AutoscaleReport
  | ClusterReport
  | ElasticReport
  | LatencyReport
  | RoutineReport
  | ScaleReport
  | SkewReport
  | StorageReport
  | ZonesReport;
if (report.quick) throw new Error('the figures of a quick run say nothing about speed');
if (report.suite === 'autoscale') {
  writeFileSync(join(root, 'docs/operations/autoscaling.svg'), plotWeek(report.week));
} else if (report.suite === 'cluster') {
  for (const [name, isCold] of Object.entries({ cold: true, benchmark: false })) {
    const rows = report.rows.filter(({ workload }) => (findWorkload(workload).cold === true) === isCold);
    if (rows.length > 0) writeTable('tools/bench/README.md', makeClusterTable({ ...report, rows }, isCold), name);
  }
} else if (report.suite === 'elastic') {
  const plot = '![Throughput and p99 over time](elastic.svg)';
  writeTable('tools/bench/README.md', `${plot}\n\n${makeElasticTables(report)}`, 'elastic');
  writeFileSync(join(root, 'tools/bench/elastic.svg'), plotElastic(report.rounds, report.versions));
} else if (report.suite === 'latency') {
  const plot = '![Latency by percentile, beside etcd and Valkey](latency.svg)';
  const rows = report.rows.filter(({ system }) => system !== 'baseline');
  const versions = Object.fromEntries(Object.entries(report.versions).filter(([name]) => name !== 'baseline'));
  writeTable('tools/bench/README.md', `${plot}\n\n${makeLatencyTable({ ...report, rows, versions })}`, 'latency');
  writeFileSync(join(root, 'tools/bench/latency.svg'), plotLatency(rows, report.perSecond));
} else if (report.suite === 'routine') {
  writeTable('tools/bench/README.md', makeRoutineTable(report, 'ours'), 'routine');
} else if (report.suite === 'scale') {
  const plot = '![Throughput by the number of nodes, beside linear scaling](scale.svg)';
  writeTable('tools/bench/README.md', `${plot}\n\n${makeScaleTable(report)}`, 'scale');
  writeFileSync(join(root, 'tools/bench/scale.svg'), plotScale(report.rows));
} else if (report.suite === 'skew') {
  writeTable('tools/bench/README.md', makeSkewTable(report), 'skew');
} else if (report.suite === 'storage') {
  writeTable('packages/lsm-storage/docs/speed.md', makeStorageTable(report));
  writeFileSync(join(root, 'packages/lsm-storage/docs/benchmark.svg'), plotRatios(report.ratios));
} else if (report.suite === 'zones') {
  writeTable('tools/bench/README.md', makeZonesTables(report), 'zones');
} else {
  throw new Error(
    `${file} is no report of the bench autoscale, cluster, elastic, latency, routine, scale, skew, storage or zones`,
  );
}
