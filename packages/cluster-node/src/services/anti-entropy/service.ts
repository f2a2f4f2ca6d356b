/** Anti-entropy (Dynamo §4.7): owners compare the hash trees of their ranges, and repair the differences. */
import type { TreeCompare, TreeList } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { refusal } from '../../base/refusals.ts';
import { atOwner, type Handler } from '../../cluster/calls/handler.ts';
import type { Service } from '../../cluster/service.ts';
import type { RangeOwnership } from '../../replica/ranges/range-ownership.ts';
import { type ReadReplyParts, replyWithRead } from '../../replica/reply-with-read.ts';
import { type AnswerParts, answerTree } from './exchange-driver.ts';
import type { Repairer } from './repairer.ts';

interface AntiEntropyParts extends AnswerParts, ReadReplyParts, Uses<'clock'> {
  readonly repairer: Repairer;
  readonly ownership: RangeOwnership;
}

export function antiEntropyService(parts: AntiEntropyParts): Service {
  const { clock, repairer, ownership, trees } = parts;
  const compare: Handler<TreeCompare | TreeList> = {
    requires: { ...atOwner, orReceiver: true },
    serve(message, range, reply, { from, deadline }) {
      const tree = trees.of(range);
      const answer = (): void => {
        if (trees.of(range) === tree) replyWithRead(parts, () => answerTree(parts, range, message), reply);
        else reply(refusal('EPOCH_TOO_OLD', 'the range has moved or split since the request arrived'));
      };
      const buildTree = async (): Promise<void> => {
        while (clock.monotonicMs() < deadline && (await trees.buildRange(range)));
      };
      // After a restart this member rebuilds its trees in the background, and refuses comparisons until then. But the
      // receiver of a handover may be unable to serve the range before the comparison. So this tree is rebuilt at once.
      if (tree?.complete === false && ownership.givesTo(from, range)) void buildTree().then(answer);
      else answer();
    },
  };
  return {
    handlers: { 'tree-compare': compare, 'tree-list': compare },
    start: () => repairer.start(),
    tick: () => repairer.tick(),
    onTopology: (topology, changed) => repairer.follow(topology, changed),
    ownRecords: () => repairer.ownRecords(),
  };
}
