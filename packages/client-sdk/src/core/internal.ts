/** The parts in which the simulator plants bugs. They may change in any release. */
export { clusterAt } from './api/client.ts';
export { type Ending, type NextStep, RequestOutcome } from './routing/request-outcome.ts';
export { type Queued, SendQueue } from './routing/send-queue.ts';
