/** Gets and puts over HTTP. wrk sends them to the first node. */
import { keyPath } from '../clients/http.ts';
import { runWrk, type WrkRequests } from '../clients/wrk.ts';
import { manyCallers, type Workload } from './workload.ts';

function overHttp(name: string, method: WrkRequests['method'], query: string): Workload {
  return {
    name,
    callers: manyCallers,
    engines: ['ours', 'hono'],
    program: 'wrk',
    async prepare({ addresses: [address = ''], records, store, runInSeconds }) {
      await store();
      const paths = Array.from({ length: records.count }, (_, number) => keyPath(records.key(number)) + query);
      const body = method === 'PUT' && { body: records.anyValue() };
      const requests = { address, method, paths, connections: manyCallers, ...body };
      if (runInSeconds > 0) await runWrk(requests, runInSeconds / 2);
      return { run: (seconds) => runWrk(requests, seconds) };
    },
  };
}

export const httpGet: Workload = overHttp('http-get', 'GET', '?r=1');
export const httpPut: Workload = overHttp('http-put', 'PUT', '?w=2');
