/** `kv maintenance`: keeps the cluster from removing members that are down on purpose. */
import { describeSeconds } from '@kv/admin-client';
import type { StatusView } from '@kv/node/formats';
import { askAny } from '../admin/ask.ts';
import { type Endpoint, findEndpoint } from '../admin/endpoint.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError, usageError } from '../terminal/command-error.ts';
import { readDuration } from '../terminal/units.ts';

type Healing = StatusView['healing'];

export async function run({ options, args: [asked] }: Invocation<{ readonly ca?: string }>): Promise<Report> {
  const forMs = asked === undefined || asked === 'end' ? asked : readLength(asked);
  const healing = await ask(findEndpoint(options.ca), forMs);
  if (healing === undefined)
    throw new CommandError('this node runs an old release that never removes nodes by itself', 'NOT_SUPPORTED');
  const { maintenanceMs } = healing;
  const text =
    maintenanceMs === undefined
      ? 'no maintenance is announced'
      : `maintenance: no node is removed for ${describeSeconds(Math.round(maintenanceMs / 1000))}`;
  return { text, json: healing };
}

async function ask(endpoint: Endpoint, forMs: number | 'end' | undefined): Promise<Healing> {
  const path = '/v1/cluster/maintenance';
  if (forMs === undefined) return ((await askAny(endpoint, 'GET', '/v1/cluster/status')) as StatusView).healing;
  return (await (forMs === 'end'
    ? askAny(endpoint, 'DELETE', path)
    : askAny(endpoint, 'PUT', path, { forMs }))) as Healing;
}

/** The unit is required: 30 would mean 30 ms, and protect nothing. */
function readLength(text: string): number {
  const ms = /^[1-9]\d{0,8}[smhd]$/.test(text) ? readDuration('', text) : Number.NaN;
  if (ms <= readDuration('', '7d')) return ms;
  throw usageError(`maintenance needs a time of at most 7d, such as 2h, or the word end, got "${text}"`);
}
