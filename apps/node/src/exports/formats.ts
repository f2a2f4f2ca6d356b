/** The files, credentials and answers of a node that the command `kv` reads or writes. */
export { encodeFounding, foundingFile, readFounding } from '../founding/founding-file.ts';
export type { ringSchema } from '../http/plan-schema.ts';
export { keyspaceSchema, type StatusView } from '../http/status-schema.ts';
export type { KeptSegments, LogSegment } from '../kept-log.ts';
export { clientNamePattern, holderOf, isOfMember, uriOf } from '../security/certificate-holder.ts';
export { drawToken, idOfToken, isTokenOf } from '../security/tokens.ts';
export type { CopiedStorage } from '../storage-copy.ts';
export { readTopologyFile } from '../topology-file.ts';
