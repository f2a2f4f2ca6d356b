/** Saturates nodes that have whole servers. It is a process of its own, because the clock of the client must slow down too. */
import { type Hierarchy, SlowServers } from '../measurement/slow-servers.ts';
import { runSaturation } from './elastic-events.ts';
import type { RoundRequest } from './elastic-run.ts';
import { check, withTestBed } from './under-load.ts';

const [job = ''] = process.argv.slice(2);
const { hierarchy, data, ...given } = JSON.parse(job) as RoundRequest & { hierarchy: Hierarchy; data: string };
const ending = new AbortController();
for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect']) process.on(event, () => ending.abort());
/** The callback also takes the error that the parent is gone. */
const tell = (message: object | string) => new Promise((sent) => process.send?.(message, undefined, {}, sent));
const request = { ...given, signal: ending.signal, say: (what: string) => void tell(what) };

try {
  using servers = new SlowServers(hierarchy, request.slowdown);
  await withTestBed(request, data, async (bed) => {
    await bed.load.assumeFilled();
    await tell({ ...(await runSaturation(bed, servers, request.durations)), ...(await check(bed, request)) });
  });
} catch (error) {
  if (!ending.signal.aborted) console.error(error);
}
process.exit();
