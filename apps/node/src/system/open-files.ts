/** How many files and connections this process may have open, and how many of them are for clients. */

/** Descriptors for the log, the worker threads with their modules, and the files that the node writes. */
const ownFiles = 80;
/** The storage engine uses this share of the limit for files that it reads, within the bounds below. */
const readShare = 1 / 8;
const [minRead, maxRead] = [32, 512];
/** The fewest connections, however low the limit is: for the other members and an operator. */
const minConnections = 16;

/** @param members the number of members in the cluster. This node opens a connection to each */
export function maxConnections(limit: number, members: number): number {
  const readFiles = Math.min(maxRead, Math.max(minRead, limit * readShare));
  return Math.max(minConnections, Math.floor(limit - ownFiles - readFiles - members));
}

/** Cached, because `process.report` takes tens of milliseconds, and one process can run many nodes. */
let knownLimit: number | undefined;

/** The limit of `ulimit -n`; `Infinity` if there is no limit, or if the system does not report it. */
export function openFileLimit(): number {
  return (knownLimit ??= readLimit());
}

function readLimit(): number {
  const { report } = process;
  // Otherwise the report looks up the host names of all connections.
  Object.assign(report, { excludeNetwork: true });
  const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
  const limit = userLimits?.open_files?.soft;
  return typeof limit === 'number' ? limit : Infinity;
}
