/** Puts the state of the autoscaler into words, for `kv autoscaler` and the dashboard. */
import { describeIdleCores, type IdleCores } from './servers.ts';
import { describeSeconds } from './units.ts';

/** The part of `scaling` in a node's status that explains the decision. */
export interface ScalingDetails {
  readonly members?: number;
  readonly decision?:
    | {
        readonly acts?: boolean;
        readonly members: number;
        readonly needed?: number | undefined;
        readonly racks?: readonly string[] | undefined;
        readonly hold?:
          | { readonly by?: string; readonly because: string; readonly forMs?: number | undefined }
          | undefined;
        readonly growth?: { readonly members: number; readonly ms: number } | undefined;
      }
    | undefined;
  readonly bounds?: { readonly min: number; readonly max: number; readonly setBy: string } | undefined;
  readonly automaticLeaves?: readonly string[] | undefined;
}

/**
 * Returns sentences without capitals and full stops, the most urgent first.
 * @param describeTime names the moment that is so many milliseconds ahead
 * @param idleCores from a node's status
 */
export function describeScaling(
  { members = Infinity, decision, bounds, automaticLeaves = [] }: ScalingDetails,
  describeTime: (inMs: number) => string,
  idleCores: readonly IdleCores[] = [],
): string[] {
  const { needed, racks = [], hold, growth } = decision ?? {};
  const lines = automaticLeaves.map((name) => `${name} is leaving, and stays if the load returns`);
  if (racks.length > 0) lines.unshift(`the load needs a server in the rack ${racks.join(', and one in ')}`);
  if (needed !== undefined) lines.unshift(`the cluster needs ${needed} nodes, but is limited to fewer`);
  // An autoscaler that acts adds servers, and `kv scale` cannot work with several nodes on one.
  if (decision?.acts === false && (needed ?? decision.members) > members) lines.push(...describeIdleCores(idleCores));
  if (hold !== undefined) {
    const until = hold.forMs === undefined ? '' : ` for ${about(hold.forMs)}, until ${describeTime(hold.forMs)}`;
    const advice = hold.by === 'floor' ? '; if that load will not return, run kv autoscaler forget' : '';
    lines.push(`the size stays${until}: ${hold.because}${advice}`);
  }
  if (growth !== undefined) {
    const verb = growth.members === decision?.members ? 'takes' : 'would take';
    lines.push(`growing to ${growth.members} nodes ${verb} ${about(growth.ms)} once the servers run`);
  }
  if (bounds !== undefined) {
    const origin = bounds.setBy === 'operator' ? 'kv autoscaler bounds' : '--autoscale';
    lines.push(`the bounds are ${bounds.min} to ${bounds.max} nodes, from ${origin}`);
  }
  return lines;
}

function about(ms: number): string {
  const seconds = Math.max(1, Math.round(ms / 1000));
  return `about ${seconds < 2 * 3600 ? describeSeconds(seconds) : `${Math.round(seconds / 3600)} hours`}`;
}
