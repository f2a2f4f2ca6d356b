/** The reports of the suites, and the parts that the end-to-end tests share with them: loads, processes, TLS and tokens. */
export type { ClusterReport } from './cluster/report/cluster-report.ts';
export {
  allKeys,
  type Certificate,
  createToken,
  environmentOf,
  makeCertificate,
  type Rights,
} from './cluster/servers/secured.ts';
export type { ElasticReport } from './elastic/elastic-report.ts';
export { PlanWatch } from './elastic/plan-watch.ts';
export type { GrowthReport } from './growth/growth-report.ts';
export { DocumentLoad, documentStore } from './load/document-load.ts';
export { absent, corrupt, Ledger, type Step, type Store } from './load/ledger.ts';
export { Load, type Phase, retry } from './load/load.ts';
export type { OverloadReport } from './overload/overload-report.ts';
export type { Ratio } from './report/ratios.ts';
export type { TargetResult } from './report/targets.ts';
export { forkProgram } from './run/run-child.ts';
export type { Row } from './storage/report/rows.ts';
export type { StorageReport } from './storage/report/storage-report.ts';
