/**
 * The process with the client. It says `loaded` when it has written the documents. Then `begin` starts the load, and
 * `end` stops it and is answered with its outcome.
 */
import type { ClientJob } from './load-client.ts';
import { SteadyLoad } from './steady-load.ts';
import { openStore } from './store.ts';

process.once('disconnect', () => process.exit(1));

const job = JSON.parse(process.argv[2] ?? '') as ClientJob;
const load = new SteadyLoad(await openStore(job), job.documents);
await load.fill();
let ended = new AbortController();
process.on('message', (message) => {
  if (message === 'end') return ended.abort();
  ended = new AbortController();
  void load.run(job.perSecond, ended.signal, job.uncountedSeconds).then((outcome) => process.send?.(outcome));
});
process.send?.('loaded');
