/** Bugs that show only to the consumers of a feed. */
import { maxPollItems } from '@kv/wire/internal';
import type { PlantedBug } from '../scenario/planted-bug.ts';
import { withFormerMembers, withPolls } from '../watches/watch-parts.ts';

export const skipsLostJournal: PlantedBug = {
  name: 'skips-lost-journal',
  wrong: 'goes on without the journal of a node that was removed, although its ranges have moved',
  needsLostNodes: true,
  strategies: withFormerMembers((former, { keepers = [] }) => keepers.some((kept) => kept.former === former)),
};

export const gapDropsAllJournals: PlantedBug = {
  name: 'gap-drops-all-journals',
  wrong: 'lets a feed that starts now continue at the ends of all journals, after a gap in one',
  needsLostNodes: true,
  needsFeedFromNow: true,
  strategies: withPolls((poll) => async (client, request) => {
    const reply = await poll(client, request);
    if (reply.event !== 'reset') return reply;
    const { cursor: _, ...anew } = request;
    return { ...(await poll(client, anew)), event: 'reset' };
  }),
};

export const fullFirstReply: PlantedBug = {
  name: 'full-first-reply',
  wrong: 'sends a consumer all waiting changes in its first reply, with one cursor at the end',
  strategies: withPolls(
    (poll) => (client, request) => poll(client, { ...request, received: request.received || maxPollItems }),
  ),
};
