/** `kv autoscaler bounds`, `reset`, `pause` and `resume`. */
import type { AutoscalerView } from '@kv/node/formats';
import { askAny } from '../admin/ask.ts';
import { findEndpoint } from '../admin/endpoint.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError, usageError } from '../terminal/command-error.ts';

type Change = 'bounds' | 'reset' | 'pause' | 'resume';

interface AutoscalerCommand {
  readonly run: (invocation: Invocation<{ readonly ca?: string }>) => Promise<Report>;
}

const maxNodes = 1024;

export function changing(change: Change): AutoscalerCommand {
  return {
    async run({ options, args: [typed = ''], kv }) {
      const body = bodyOf(change, typed);
      const answer = await askAny(findEndpoint(options.ca), 'PATCH', '/v1/cluster/autoscaler', body).catch(explain);
      const view = answer as AutoscalerView;
      return { text: describe(view, kv).join('\n'), json: view };
    },
  };
}

function bodyOf(change: Change, typed: string): object {
  if (change === 'reset') return { bounds: null };
  if (change !== 'bounds') return { paused: change === 'pause' };
  const [min = 0, max = 0] = (/^(\d+)\.\.(\d+)$/.exec(typed) ?? []).slice(1).map(Number);
  if (min >= 1 && min <= max && max <= maxNodes) return { bounds: { min, max } };
  const form = `the fewest and the most nodes, from 1 to ${maxNodes}, such as 6..12`;
  throw usageError(`the bounds must be ${form}, got ${JSON.stringify(typed)}`);
}

function explain(error: CommandError): never {
  if (error.code !== 'METHOD_NOT_ALLOWED') throw error;
  throw new CommandError('this node runs a release before 0.9.0: upgrade all nodes first', 'MEMBERS_TOO_OLD');
}

function describe({ bounds, paused, decision }: AutoscalerView, kv: string): string[] {
  const origin =
    bounds?.setBy === 'operator' ? `until you run ${kv} autoscaler reset` : 'as the option --autoscale says';
  const onlyAdvises = bounds === undefined || decision?.acts === false;
  return [
    ...(bounds === undefined ? [] : [`the bounds are ${bounds.min} to ${bounds.max} nodes, ${origin}`]),
    ...(paused === true ? [`the autoscaler is paused, and wants no change until you run ${kv} autoscaler resume`] : []),
    ...(onlyAdvises ? ['the nodes run without --autoscale, so the cluster only gives advice'] : []),
  ];
}
