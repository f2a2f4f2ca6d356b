/** Serves the writes that other coordinators forward to an owner. */
import { isRecordMeta } from '../base/record.ts';
import type { Service } from '../cluster/service.ts';
import type { Coordinator } from './coordinator.ts';
import { dotRequirements } from './siblings/dot-write.ts';

export function coordinatorService({ coordinator }: { readonly coordinator: Coordinator }): Service {
  return {
    handlers: {
      change: {
        serve: (message, _, reply, request) => coordinator.serveChange(request, message, reply),
        isValidReply: (reply) =>
          reply.outcome !== 'conflict' || reply.current === undefined || isRecordMeta(reply.current.meta),
      },
      'sibling-write': {
        requires: dotRequirements,
        serve: (message, _, reply, request) => coordinator.serveSibling(request, message, reply),
      },
    },
  };
}
