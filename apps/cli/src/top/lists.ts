/** The four lists of `kv top`. */
import { stripVTControlCharacters } from 'node:util';
import type { ClusterActivity, KeyspaceTraffic, MemberActivity, ShownKey, SlowRequest } from '@kv/admin-client';
import { type Cell, type Column, formatTable, widthOf } from '../terminal/format-table.ts';
import { cut } from '../terminal/full-screen.ts';
import { paint } from '../terminal/paint.ts';
import { printable } from '../terminal/printable.ts';
import { describeBytes } from '../terminal/units.ts';
import { formatLatency, formatRate, formatShare } from './figures.ts';

export type ListName = 'members' | 'keyspaces' | 'keys' | 'requests';

export interface List {
  readonly name: ListName;
  readonly entries: number;
  readonly linesPerEntry: number;
  /** Returns a line of titles, and the lines of `count` entries. */
  lines(from: number, count: number): string[];
}

/** @param columns the width of the window. Keys are shortened so that their figures stay visible */
export function listsOf(activity: ClusterActivity, columns: number): List[] {
  return [
    memberList(activity, columns),
    keyspaceList(activity, columns),
    keyList(activity, columns),
    requestList(activity, columns),
  ];
}

const right = (title: string): Column => ({ title, align: 'right' });
/** Figures are padded, so that columns do not move when the figures change. */
const steady = (text: string, width = 6): string => text.padStart(width);
/** A column in which all cells are empty is not shown. */
const warning = (count: number, text = formatRate(count)): Cell => ({ text: count === 0 ? '' : text, style: 'yellow' });

const trafficColumns = ['ops/s', 'read/s', 'write/s', 'scan/s', 'failed/s', 'p50', 'p99', 'bytes/s'].map(right);

function trafficCells({ total, operations: { read, write, scan } }: Omit<KeyspaceTraffic, 'name'>): Cell[] {
  return [
    ...[total, read, write].map(({ perSecond }) => steady(formatRate(perSecond))),
    scan.perSecond === 0 ? '' : formatRate(scan.perSecond),
    { text: formatRate(total.failedPerSecond), style: total.failedPerSecond > 0 ? 'red' : undefined },
    ...[total.p50Ms, total.p99Ms].map((ms) => steady(formatLatency(ms))),
    steady(describeBytes(total.bytesPerSecond).replace('bytes', 'B'), 8),
  ];
}

export const stateNames: Readonly<Record<Exclude<MemberActivity['state'], 'reported'>, string>> = {
  down: 'down',
  silent: 'silent',
  'too-old': 'too old',
};

function memberList({ members }: ClusterActivity, columns: number): List {
  const titles = [...trafficColumns, ...['refused/s', 'hints', 'cache hits', 'disk reads/s', 'data'].map(right)];
  const rows = members.map((member): Cell[] => {
    if (member.state !== 'reported') {
      return [member.name, { text: stateNames[member.state], style: member.state === 'down' ? 'red' : 'yellow' }];
    }
    const { cacheHitsPerSecond: hits, cacheMissesPerSecond: misses, diskReadsPerSecond } = member.storage;
    return [
      member.name,
      ...trafficCells(member),
      warning(member.refusedPerSecond),
      warning(member.hints.count, String(member.hints.count)),
      formatShare(hits, hits + misses),
      formatRate(diskReadsPerSecond),
      steady(describeBytes(member.storedBytes), 8),
    ];
  });
  return table('members', ['node', ...titles], rows, columns);
}

function keyspaceList({ keyspaces }: ClusterActivity, columns: number): List {
  const rows = keyspaces.map((keyspace) => [keyspace.name, ...trafficCells(keyspace)]);
  return table('keyspaces', ['keyspace', ...trafficColumns], rows, columns);
}

function keyList(activity: ClusterActivity, columns: number): List {
  const rows = (activity.hotKeys ?? []).map((hot) => [
    keyCell(hot, Number.isFinite(columns) ? Math.min(70, Math.max(20, columns - 52)) : columns),
    hot.keyspace,
    steady(formatRate(hot.perSecond)),
    formatRate(hot.writesPerSecond),
    formatShare(hot.perSecond, activity.total.perSecond),
    String(hot.partition),
  ]);
  return table(
    'keys',
    ['hot key', 'keyspace', ...['ops/s', 'write/s', 'share', 'partition'].map(right)],
    rows,
    columns,
  );
}

/** A narrower window shows each receipt on a line of its own. */
const columnsForReceipts = 150;

function requestList({ slowRequests = [], atMs }: ClusterActivity, columns: number): List {
  const rows = slowRequests.map((request) => [
    keyCell(request, Number.isFinite(columns) ? 22 : 60),
    request.keyspace,
    `${request.operation} ${request.outcome}`,
    steady(formatLatency(request.durationMs)),
    request.coordinator,
    steady(`${Math.max(0, Math.round((atMs - request.atMs) / 1000))}s`, 3),
  ]);
  const titles = ['slow request', 'keyspace', 'outcome', right('took'), 'at', right('ago')] as const;
  const receipts = slowRequests.map(describeReceipt);
  if (Number.isFinite(columns) && columns >= columnsForReceipts) {
    const withReceipts = rows.map((row, index): Cell[] => [...row, { text: receipts[index] ?? '', style: 'dim' }]);
    return table('requests', [...titles, 'receipt'], withReceipts, columns);
  }
  const list = table('requests', titles, rows, columns);
  const receiptAt = (index: number): string => paint('dim', `  ${printable(receipts[index] ?? '')}`);
  return {
    ...list,
    linesPerEntry: 2,
    lines: (from, count) =>
      list.lines(from, count).flatMap((line, at) => (at === 0 ? [line] : [line, receiptAt(from + at - 1)])),
  };
}

function describeReceipt({ receipt }: SlowRequest): string {
  if (receipt === undefined) return 'a page of a scan has no receipt';
  const answers = receipt.replicas.map(({ name, hintFor, answer, reason, latencyMs }) =>
    [
      name,
      hintFor && `for ${hintFor}`,
      answer,
      reason && `(${reason})`,
      reason === undefined && latencyMs !== undefined && formatLatency(latencyMs),
    ]
      .filter(Boolean)
      .join(' '),
  );
  return [`${receipt.got} of ${receipt.needed}`, answers.join(', ')].filter(Boolean).join(': ');
}

/** A binary key has the form that `kv list` prints. */
function keyCell({ key, encoding, truncated }: ShownKey, columns: number): Cell {
  if (key === undefined) return { text: '(hidden)', style: 'dim' };
  if (key === '') return { text: '(all keys)', style: 'dim' };
  return cut(`${encoding === undefined ? '' : `${encoding}:`}${printable(key)}${truncated ? '…' : ''}`, columns);
}

/** Leaves out the last columns if their titles do not fit into `width`, because half a figure would mislead. */
function table(
  name: ListName,
  [title, ...columns]: readonly [string, ...Column[]],
  rows: readonly (readonly Cell[])[],
  width: number,
): List {
  return {
    name,
    entries: rows.length,
    linesPerEntry: 1,
    lines(from, count) {
      if (rows.length === 0) return [`${paint('bold', title)}  ${paint('dim', 'none')}`];
      const part = from === 0 ? String(count) : `${from + 1}-${from + count}`;
      const heading = count === rows.length ? title : `${title} (${part}/${rows.length})`;
      // All rows are laid out, so that scrolling does not move the columns.
      for (let shown = columns.length; ; shown -= 1) {
        const [titles = '', ...lines] = formatTable([heading, ...columns.slice(0, shown)], rows);
        if (shown <= 1 || widthOf(stripVTControlCharacters(titles)) <= width)
          return [titles, ...lines.slice(from, from + count)];
      }
    },
  };
}
