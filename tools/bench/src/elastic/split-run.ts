/** The partitions of three nodes split while clients read and write. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { untilQuiet } from './quiet.ts';
import type { Measured } from './test-bed.ts';
import { type BedRequest, type Checks, check, withTestBed } from './under-load.ts';

export interface Split extends Checks {
  readonly before: Measured;
  /** Begins with the request for the split. */
  readonly splitting: Measured;
  /** Shows whether the work of the split has outlasted its phase. */
  readonly after: Measured;
}

export function runSplit(asked: BedRequest & { readonly perSecond: number }, data: string): Promise<Split> {
  const { values, perSecond, durations, say, signal } = asked;
  return withTestBed(asked, data, async (bed) => {
    const { cluster, load } = bed;
    const phase = (name: string): Promise<Measured> => bed.measure(name, () => bed.wait(durations.phase));
    say(`writing ${values} values`);
    await load.fill();
    const url = `http://${cluster.node(1).address}/v1/cluster`;
    const { partitions } = JSON.parse(await call('GET', `${url}/plan`, signal)) as { partitions: number };
    const doubled = JSON.stringify({ partitions: 2 * partitions });

    say('waiting for compactions');
    await untilQuiet(cluster.nodes, signal);
    load.start(perSecond);
    await phase('warming up');
    const before = await phase('before the split');
    const [splitting] = await Promise.all([
      phase('the partitions split'),
      call('PUT', `${url}/partitions`, signal, doubled),
    ]);
    return { before, splitting, after: await phase('after the split'), ...(await check(bed, asked)) };
  });
}

/** It does not use `fetch`, whose first call loads and compiles so much that it would delay the measured calls of this process. */
async function call(method: string, url: string, signal: AbortSignal, body?: string): Promise<string> {
  const sent = request(url, { method, signal, agent: false }).end(body);
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  const content = await text(answer);
  if (answer.statusCode !== 200) throw new Error(`${method} ${url} failed: ${content}`);
  return content;
}
