/** Internal exports for the `kv` command and the simulator. They may change in any release. */
export { BackdatedWriter } from './api/backdated-writer.ts';
export { clusterAt } from './api/client.ts';
export { deleteScanned } from './api/delete-prefix.ts';
export { checkSparesIndexes } from './api/indexed-collections.ts';
export { storedSettings } from './api/keyspaces.ts';
export { PageWriter } from './api/page-writer.ts';
export { scanMessage } from './operations/scan.ts';
export { ClockCheck } from './routing/clock-check.ts';
export { type Ending, type NextStep, RequestOutcome } from './routing/request-outcome.ts';
export { type Queued, SendQueue } from './routing/send-queue.ts';
export { WriteClock } from './routing/write-clock.ts';
export { splitAddress } from './transport/target.ts';
export { decodeKey, encodeKey } from './values/key.ts';
export { oneOfMany } from './values/options.ts';
