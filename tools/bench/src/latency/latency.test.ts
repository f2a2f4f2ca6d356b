import { describe, expect, it } from 'vitest';
import { documentBytes } from '../measurement/documents.ts';
import { describeLatency, judgeLatency, type LatencyReport, plotLatency, type Row } from './latency-report.ts';
import type { Condition } from './latency-run.ts';
import { latencySuite } from './latency-suite.ts';
import { type Latencies, percentiles, SteadyLoad } from './steady-load.ts';
import type { Store, SystemName } from './store.ts';

/** The median is 1 ms, and the percentiles from p99 on are `tailMs` for gets and twice that for puts. */
function rowOf(system: SystemName, condition: Condition, tailMs: number, failed = {}): Row {
  const latencies = (ms: number): Latencies => {
    const entries = percentiles.map((percentile) => [percentile, percentile < 99 ? 1000 : ms * 1000]);
    return { calls: 6000, maxUs: ms * 1000, percentilesUs: Object.fromEntries(entries) as Latencies['percentilesUs'] };
  };
  const [get, put] = [latencies(tailMs), latencies(2 * tailMs)];
  return { system, condition, seconds: 30, cpuBusy: 0.4, failed, get, put, both: put };
}

const rows = [
  rowOf('ours', 'healthy', 5),
  rowOf('ours', 'pauses', 10),
  rowOf('baseline', 'pauses', 16),
  rowOf('etcd', 'pauses', 80, { TIMEOUT: 3 }),
];

describe('the report of latency', () => {
  const platform = { fileSystem: { type: 'ext4' }, ceiling: { fdatasyncMs: 0.2 }, memoryBytes: 0 };
  const setting = { platform, versions: {}, startedAt: '2027-01-01', perSecond: 400, documents: 1, coldDocuments: 1 };
  const report = {
    ...setting,
    rows,
    targets: judgeLatency(rows),
    failures: ['valkey is not installed'],
    plot: 'a.svg',
  };
  const text = describeLatency(report as unknown as LatencyReport)
    .join('\n')
    .replace(/ +/g, ' ');

  it('has the milliseconds of each system, and our ratio to each other one', () => {
    expect(text).toContain('| one node pauses | kv | 1.00 | 10.0 | 10.0 | 1.00 | 20.0 | 20.0 | 40 % |');
    expect(text).toContain('| one node pauses | etcd | 1.00 | 0.13 | 0.13 | 1.00 | 0.13 | 0.13 |');
  });

  it('shows the median and the range of several rounds, and compares the medians', () => {
    const rounds = [...rows, rowOf('ours', 'pauses', 90), rowOf('ours', 'pauses', 20)];
    const lines = describeLatency({ ...report, rows: rounds } as unknown as LatencyReport);
    expect(lines.join('\n').replace(/ +/g, ' ')).toContain('| kv | 1.00 (1.00 to 1.00) | 20.0 (10.0 to 90.0) |');
    expect(judgeLatency(rounds).find(({ against }) => against === 'etcd')?.measured).toBe(0.25);
  });

  it('names the failed calls and the parts that were not measured', () => {
    expect(text).toContain('Failed calls: 3 × TIMEOUT (etcd, pauses).');
    expect(text).toContain('failed: valkey is not installed');
  });

  it('judges the p99 beside the pauses against the systems that ran', () => {
    expect(report.targets.map(({ workload, against, reached }) => `${workload} ${against} ${reached}`)).toEqual([
      'get baseline missed',
      'put baseline missed',
      'get etcd aim',
      'put etcd aim',
    ]);
  });

  it('plots all panels with one axis that holds every point, and leaves the baseline out', () => {
    const svg = plotLatency(rows, 400);
    const labels = [...svg.matchAll(/>([\d.,]+) ms</g)].map(([, label]) => label);
    expect(labels.join(' ')).toBe(Array(4).fill('1 3 10 30 100 300').join(' '));
    expect(svg).toMatch(/>p50<.*>p90<.*>p99<.*>p99\.9</s);
    expect(svg).not.toMatch(/baseline|NaN/);
    expect(plotLatency([], 400)).not.toMatch(/NaN|Infinity/);
  });
});

describe('the load of latency', () => {
  /** Ends the run at the tenth call, which `answer` then holds or fails like the others. */
  function runWith(answer: (ended: Promise<unknown>) => Store, uncountedSeconds = 0) {
    const until = new AbortController();
    const store = answer(new Promise((resolve) => until.signal.addEventListener('abort', resolve)));
    let gets = 0;
    const get: Store['get'] = (key) => {
      if (++gets === 5) until.abort();
      return store.get(key);
    };
    return new SteadyLoad({ ...store, get }, 10).run(1000, until.signal, uncountedSeconds);
  }

  it('begins calls although none is answered, and counts their wait', async () => {
    const { get, put, failed } = await runWith((ended) => {
      const answer = () => ended.then(() => new Uint8Array(documentBytes));
      return { insert: answer, put: answer, get: answer };
    });
    expect([get.calls >= 5, put.calls >= 4, failed]).toEqual([true, true, {}]);
    // The first get was due 8 ms before the fifth.
    expect(get.maxUs).toBeGreaterThanOrEqual(8000);
  });

  it('counts a missing document and a refused put as failed', async () => {
    const refuse = () => Promise.reject(Object.assign(new Error('too much'), { code: 'BUSY' }));
    const { get, put, failed } = await runWith(() => ({ insert: refuse, put: refuse, get: async () => undefined }));
    expect(failed).toEqual({ 'a get found no document': get.calls, BUSY: put.calls });
  });

  it('leaves the first calls out of the percentiles, but not out of the failures', async () => {
    const refuse = () => Promise.reject(new Error('no'));
    const { get, put, both, failed } = await runWith(() => ({ insert: refuse, put: refuse, get: refuse }), 0.004);
    expect(both.calls).toBe(get.calls + put.calls);
    expect(failed['no']).toBeGreaterThan(both.calls);
  });
});

it('latency runs the baseline only if a checkout is named', () => {
  const { parse } = latencySuite.commandLine;
  expect(parse([])?.systems).toEqual(['ours', 'strong', 'etcd', 'valkey']);
  expect(() => parse(['--engine', 'baseline'])).toThrow('--engine baseline needs --baseline');
});
