/** Moves copies of ranges when members join, leave or change their weight. */
import { type CopiedEntry, type CopiedRange, decodeRegisterMeta, decodeRegisterValue } from '@kv/wire';
import { isRecordMeta } from '../../base/record.ts';
import { atAnyMember } from '../../cluster/calls/handler.ts';
import type { Service } from '../../cluster/service.ts';
import type { MovePlans } from './move-plans.ts';
import { type RangeSenderParts, sendRange } from './range-sender.ts';
import type { Rebalancer } from './rebalancer.ts';

interface RebalanceParts extends RangeSenderParts {
  readonly rebalancer: Rebalancer;
  readonly plans: MovePlans;
}

export function rebalanceService(parts: RebalanceParts): Service {
  const { rebalancer, plans } = parts;
  return {
    handlers: {
      'copy-range': {
        requires: atAnyMember,
        serve: (message, range, reply, { from }) => sendRange(parts, from, range, message, reply),
        isValidReply: hasReadableEntries,
      },
      'hand-over': {
        requires: atAnyMember,
        serve: (message, range, reply, { from }) => sendRange(parts, from, range, message, reply),
      },
      'moves-told': {
        serve(message, _range, _reply, { from }) {
          if (from !== undefined) rebalancer.onProgress(from, message);
        },
      },
    },
    tick: () => rebalancer.tick(),
    onTopology(topology) {
      rebalancer.follow(topology);
      plans.follow(topology);
    },
    stop: () => rebalancer.stop(),
  };
}

export function hasReadableEntries({ entries }: CopiedRange): boolean {
  return entries.every((entry) => entry.meta.length === 0 || isRecordMeta(entry.meta) || isRegister(entry));
}

/** A register that its acceptor cannot read would stop this member. */
function isRegister({ meta, value }: CopiedEntry): boolean {
  try {
    const { accepted } = decodeRegisterMeta(meta);
    return accepted === undefined || (value !== undefined && isRecordMeta(decodeRegisterValue(value).meta));
  } catch {
    return false;
  }
}
