/** The parts in which the simulator plants bugs. They may change in any release. */
export { clusterAt } from './api/client.ts';
export { type Queued, SendQueue } from './routing/send-queue.ts';
