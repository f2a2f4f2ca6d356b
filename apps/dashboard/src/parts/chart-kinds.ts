import { formatBytes, formatCount, formatLatency, formatRate } from '../base/format.ts';
import type { ChartKind } from './chart.tsx';

const [indigo, teal, amber, red] = ['#5b6ee8', '#1fa79b', '#e3a13b', '#e5534b'];

export const chartKinds = {
  operations: {
    ...{ title: 'Operations', unit: 'per second', format: formatRate, minTop: 10 },
    lines: [
      { figure: 'reads', label: 'Reads', colour: indigo },
      { figure: 'writes', label: 'Writes', colour: teal },
      { figure: 'failed', label: 'Failed', colour: red, hidesZero: true },
      { figure: 'refused', label: 'Refused', colour: amber, hidesZero: true, isOptional: true },
    ],
  },
  latency: {
    ...{ title: 'Latency', unit: 'from arrival at a node', format: formatLatency, minTop: 2 },
    lines: [
      { figure: 'p50', label: 'Median', colour: indigo },
      { figure: 'p99', label: 'p99', colour: amber },
      { figure: 'wait', label: 'p99 wait', colour: teal },
    ],
  },
  cache: {
    ...{ title: 'Cache', unit: 'per second', format: formatRate, minTop: 10 },
    lines: [
      { figure: 'replicaReads', label: 'Replica reads', colour: indigo },
      { figure: 'cacheHits', label: 'Hits', colour: teal },
      { figure: 'cacheMisses', label: 'Misses', colour: amber, hidesZero: true },
    ],
  },
  disk: {
    ...{ title: 'Disk', unit: 'per second', format: formatBytes, minTop: 10_000 },
    lines: [{ figure: 'diskWritten', label: 'Written', colour: indigo }],
    counts: [
      { figure: 'diskSyncs', label: 'Syncs' },
      { figure: 'diskReads', label: 'Reads' },
    ],
  },
  hints: {
    ...{ title: 'Hints', unit: 'writes that wait for their owner', format: formatCount, minTop: 10 },
    lines: [{ figure: 'hints', label: 'Kept', colour: amber }],
  },
} as const satisfies Record<string, ChartKind>;
