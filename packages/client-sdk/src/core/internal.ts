/** The parts in which the simulator plants bugs. They are not published. */
export { clusterAt } from './api/client.ts';
export { type Queued, SendQueue } from './routing/send-queue.ts';
