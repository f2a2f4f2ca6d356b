/** The parts that `kv restore` uses, and those in which the simulator plants bugs. They may change in any release. */
export { clusterAt } from './api/client.ts';
export { PageWriter } from './api/page-writer.ts';
export { type Ending, type NextStep, RequestOutcome } from './routing/request-outcome.ts';
export { type Queued, SendQueue } from './routing/send-queue.ts';
