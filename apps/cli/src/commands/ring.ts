/** `kv ring`: shows the owners of each partition. */
import type { RingView } from '@kv/node/formats';
import { askAny } from '../admin/ask.ts';
import { findEndpoint } from '../admin/endpoint.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { formatTable } from '../terminal/format-table.ts';

interface Options {
  readonly ca?: string;
  readonly keyspace?: string;
}

export async function run({ options: { ca, keyspace } }: Invocation<Options>): Promise<Report> {
  const query = keyspace === undefined ? '' : `?keyspace=${encodeURIComponent(keyspace)}`;
  const ring = (await askAny(findEndpoint(ca), 'GET', `/v1/cluster/ring${query}`)) as RingView;
  const list = (names: readonly (string | null)[] = []): string => names.map((name) => name ?? '(lost)').join(' ');
  const rows = ring.partitions.map(({ owners, goal, step }, partition) => {
    const parts = [step?.phase.replace('-', ' '), step?.from && `from ${step.from}`, step?.to && `to ${step.to}`];
    return [String(partition), list(owners), list(goal), parts.filter(Boolean).join(' ')];
  });
  const columns = [{ title: 'partition', align: 'right' } as const, `owners in ${ring.keyspace}`, 'moves to', 'step'];
  return { text: formatTable(columns, rows).join('\n'), json: ring };
}
