/** Names that only the packages of this workspace use. They may change in any release. */
export { inBatches } from './base/in-batches.ts';
export { ReusedBytes } from './base/reused-bytes.ts';
export { FairQueue, type Flow } from './io/fair-queue.ts';
export { refuseForeignStore } from './io/foreign-store.ts';
export { resolveOptions } from './options/options.ts';
