/** The files, credentials and answers of a node that the command `kv` and the dashboard read or write. */
export { encodeFounding, foundingFile, readFounding } from '../bootstrap/founding-file.ts';
export type { CallerView } from '../fronts/http/access/access-openapi.ts';
export type { HistoryView } from '../fronts/http/activity/history-route.ts';
export type { roomSchema, scrubSchema } from '../fronts/http/cluster/disk-routes.ts';
export type { PlanView, RingView } from '../fronts/http/cluster/plan-schema.ts';
export type { repairSchema } from '../fronts/http/cluster/repair-routes.ts';
export type { AutoscalerView } from '../fronts/http/cluster/scaling-route.ts';
export { keyspaceSchema, type StatusView } from '../fronts/http/cluster/status-schema.ts';
export type { KeptSegments, LogSegment } from '../backups/kept-log.ts';
export { clientNamePattern, holderOf, isOfMember, uriOf } from '../security/certificate-holder.ts';
export { drawToken, idOfToken, isTokenOf } from '../security/tokens.ts';
export type { CopiedStorage } from '../backups/storage-copy.ts';
export { readTopologyFile } from '../config/topology-file.ts';
export { splitAddress } from '../config/listen-address.ts';
