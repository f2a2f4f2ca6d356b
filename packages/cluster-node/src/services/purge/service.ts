/** Removes tombstones once every owner has them. */
import type { PurgeHints, PurgeRaise, PurgeSeal } from '@kv/wire';
import { atAnyMember, atOwner, type Handler } from '../../cluster/calls/handler.ts';
import type { Service } from '../../cluster/service.ts';
import type { PurgeServer } from './purge-round.ts';
import type { Purger } from './purger.ts';

interface PurgeParts {
  readonly purger: Purger;
  readonly purges: PurgeServer;
}

export function purgeService({ purger, purges }: PurgeParts): Service {
  const step: Handler<PurgeHints | PurgeSeal | PurgeRaise> = {
    requires: atAnyMember,
    serve: (message, range, reply) => purges.take(range, message, reply),
  };
  return {
    handlers: {
      'purge-hints': step,
      'purge-seal': step,
      'purge-raise': step,
      'purge-wanted': { requires: atOwner, serve: (_, range) => purger.want(range) },
    },
    tick: () => purger.tick(),
    onTopology: (topology) => purger.follow(topology),
    stop: () => purger.stop(),
  };
}
