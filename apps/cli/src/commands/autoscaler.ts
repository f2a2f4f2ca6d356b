/** `kv autoscaler`: shows how many members the cluster wants, and why. */
import { describeScaling } from '@kv/admin-client';
import type { AutoscalerView, StatusView } from '@kv/node/formats';
import { askAny } from '../admin/ask.ts';
import { findEndpoint } from '../admin/endpoint.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { printable } from '../terminal/printable.ts';

export async function run({ options }: Invocation<{ readonly ca?: string }>): Promise<Report> {
  const endpoint = findEndpoint(options.ca);
  const scaling = (await askAny(endpoint, 'GET', '/v1/cluster/autoscaler')) as AutoscalerView;
  const { members, wanted, decidedBy = 'the cluster', decision, hotSpot } = scaling;
  const advisesMore = decision?.acts === false && (decision.needed ?? decision.members) > members;
  const { idleCores } = advisesMore ? ((await askAny(endpoint, 'GET', '/v1/cluster/status')) as StatusView) : {};
  const lines = [
    `the cluster has ${members} nodes, and wants ${wanted}`,
    decision === undefined
      ? 'there is no decision yet'
      : `${decidedBy} ${decision.acts ? 'chooses' : 'would choose'} ${decision.members}: ${decision.because}`,
    ...(hotSpot === undefined ? [] : [describeHotSpot(hotSpot)]),
    ...describeScaling(scaling, describeTime, idleCores),
    ...(decision?.acts === false ? ['the nodes run without --autoscale, so the cluster only gives advice'] : []),
  ];
  return { text: lines.map((line) => printable(line)).join('\n'), json: scaling };
}

function describeTime(inMs: number): string {
  const time = new Date(Math.round((Date.now() + inMs) / 60_000) * 60_000);
  return `${time.toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

function describeHotSpot({ type, key, encoding, truncated }: NonNullable<AutoscalerView['hotSpot']>): string {
  const what = type === 'key' ? 'key' : 'hash tag';
  if (key === undefined) return `you need permission to scan this ${what} to see its name`;
  const name = `${type === 'key' ? key : `{${key}}`}${truncated ? '…' : ''}${encoding ? ` (${encoding})` : ''}`;
  const advice = type === 'key' ? 'cache it in the clients, or split it' : 'spread its keys over several tags';
  return `the hot ${what} is ${name}: ${advice}`;
}
