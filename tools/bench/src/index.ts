/** What the benches report, for programs that read it; and what tests need as well: a run, processes, TLS and tokens. */
export type { ClusterReport } from './cluster/report/cluster-report.ts';
export {
  allKeys,
  type Certificate,
  createToken,
  environmentOf,
  makeCertificate,
  type Rights,
} from './cluster/servers/secured.ts';
export { ElasticLoad, type LoadOptions, type Phase } from './elastic/elastic-load.ts';
export type { ElasticReport } from './elastic/elastic-report.ts';
export { PlanWatch } from './elastic/plan-watch.ts';
export type { GrowthReport } from './growth/growth-report.ts';
export type { OverloadReport } from './overload/overload-report.ts';
export type { Ratio } from './report/ratios.ts';
export type { TargetResult } from './report/targets.ts';
export { forkProgram } from './run/run-child.ts';
export type { Row } from './storage/report/rows.ts';
export type { StorageReport } from './storage/report/storage-report.ts';
