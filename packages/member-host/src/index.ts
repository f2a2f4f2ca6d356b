/**
 * The ports of a cluster member, implemented with Node.js. This entry loads no compiled package; `@kv/member-host/disk` does.
 * @packageDocumentation
 */
export { FolderError, makeFolder, usualMode } from './make-folder.ts';
export { whenReady } from './readiness.ts';
export { systemClock, systemRandom, systemTimers } from './system-ports.ts';
export { advisedThreads, type ThreadPool, threadPool } from './thread-pool.ts';
