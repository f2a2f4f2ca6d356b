/** Every workload by its name, in the order in which they run and are reported. */
import { documentBytes } from '../../measurement/documents.ts';
import type { Caller, ReadLevel } from '../clients/client.ts';
import { diskEngines, type EngineName, securedEngines } from '../engines.ts';
import { httpGet, httpPut } from './http.ts';
import { atomicHot } from './atomic-hot.ts';
import { incrementHot } from './increment-hot.ts';
import { manyKeys } from './many-keys.ts';
import { respSetWide, respWorkloads } from './resp.ts';
import { orderedScans } from './scan-ordered.ts';
import { scanPage } from './scan-page.ts';
import { compareAndSet, strongPut } from './strong.ts';
import { transfers } from './transfers.ts';
import { watches } from './watches.ts';
import { wideWorkloads } from './wide.ts';
import { manyCallers, type Workload, type WorkloadContext } from './workload.ts';

/** The workload with many callers, and with one, which shows how long an operation takes when nobody is in its way. */
function withOneToo(workload: Omit<Workload, 'callers'>): Workload[] {
  return [
    { ...workload, callers: manyCallers },
    { ...workload, name: `${workload.name}-1`, callers: 1 },
  ];
}

const differentEngines: readonly EngineName[] = [
  'ours',
  'baseline',
  'etcd',
  'valkey',
  'mongodb',
  'postgres',
  'ceiling',
];

const put: Omit<Workload, 'callers'> = {
  name: 'put',
  engines: differentEngines,
  async prepare({ client, records, load }) {
    await load();
    return { operate: (caller) => client.put(caller, records.anyKey(), records.anyValue()) };
  },
};

function get(name: string, level: ReadLevel, engines: readonly EngineName[]): Omit<Workload, 'callers'> {
  return {
    name,
    engines,
    async prepare(context) {
      await context.load();
      return { operate: (caller) => read(context, caller, context.records.anyKey(), level) };
    },
  };
}

async function read(
  { client, records }: WorkloadContext,
  caller: Caller,
  key: string,
  level: ReadLevel,
): Promise<void> {
  const value = await client.get(caller, key, level);
  if (value?.length !== records.valueBytes) throw new Error(`${key} had ${value?.length ?? 'no'} bytes`);
}

/** What TLS and tokens cost: ours with them, beside ours without. */
function overTls(workload: Omit<Workload, 'callers'>): Workload {
  const { name } = workload;
  return {
    ...workload,
    name: `${name}-tls`,
    callers: manyCallers,
    engines: securedEngines,
    tls: true,
    valueBytes: 100,
  };
}

/** The mixes of the Yahoo! Cloud Serving Benchmark: reads and overwrites of records, few of which are popular. */
function ycsb(letter: string, writes: number): Workload {
  return {
    name: `ycsb-${letter}`,
    callers: manyCallers,
    engines: differentEngines,
    async prepare(context) {
      await context.load();
      const { client, records } = context;
      return {
        operate: (caller) =>
          records.chance(writes)
            ? client.put(caller, records.popularKey(), records.anyValue())
            : read(context, caller, records.popularKey(), 'quorum'),
      };
    },
  };
}

/** The same operations on data that does not fit into memory. */
function cold(name: string, workload: Omit<Workload, 'callers'>): Workload {
  return {
    ...workload,
    name,
    callers: manyCallers,
    engines: workload.engines.filter((engine) => diskEngines.includes(engine)),
    cold: true,
    program: 'cc',
    valueBytes: documentBytes,
  };
}

/** Valkey, MongoDB and PostgreSQL read one copy, and compare nothing. */
const quorumEngines = differentEngines.filter((name) => !['valkey', 'mongodb', 'postgres'].includes(name));

export const workloads: readonly Workload[] = [
  ...withOneToo(put),
  ...withOneToo(get('get-one', 'one', differentEngines)),
  ...withOneToo(get('get-quorum', 'quorum', quorumEngines)),
  ...withOneToo(strongPut),
  ...withOneToo(compareAndSet),
  incrementHot,
  transfers,
  atomicHot,
  { ...scanPage, callers: manyCallers },
  ...watches,
  ycsb('a', 0.5),
  ycsb('b', 0.05),
  ycsb('c', 0),
  httpGet,
  httpPut,
  ...respWorkloads,
  respSetWide,
  ...wideWorkloads,
  ...orderedScans,
  ...manyKeys,
  overTls(put),
  overTls(get('get-one', 'one', differentEngines)),
  cold('get-cold', get('get-one', 'one', differentEngines)),
  cold('get-quorum-cold', get('get-quorum', 'quorum', quorumEngines)),
  cold('ycsb-b-cold', ycsb('b', 0.05)),
  cold('put-cold', put),
];

export function findWorkload(name: string): Workload {
  const found = workloads.find((workload) => workload.name === name);
  if (found === undefined) throw new Error(`there is no workload ${name}`);
  return found;
}
