/** Bugs that show where copies move from one member to another. */
import {
  IncomingRanges,
  type PlacedTopology,
  RangeOwnership,
  RangeReceiver,
  type RangeReceiverDependencies,
  type Strategies,
} from '@kv/cluster-node';
import { zeroStamp } from '@kv/quorum';
import type { Message } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** A member answers for a range from the moment that the topology names it as an owner, though it may lack the last writes. */
export const answersBeforeTaken: PlantedBug = {
  name: 'answers-before-taken',
  wrong: 'answers for a range that it takes over before it has all of it',
  strategies: (defaults) => ({ ...defaults, ownership: (...each) => new HastyStanding(...each) }),
};

class HastyStanding extends RangeOwnership {
  override refusal(...asked: Parameters<RangeOwnership['refusal']>): ReturnType<RangeOwnership['refusal']> {
    const refusal = super.refusal(...asked);
    return refusal?.code === 'NOT_READY' ? undefined : refusal;
  }
}

/** Who asks by an older topology is still answered by the member that gave the range up: two then stand in one place. */
export const giverGoesOn: PlantedBug = {
  name: 'giver-goes-on',
  wrong: 'continues to answer for a range after another member has taken its place',
  strategies: (defaults) => ({ ...defaults, ownership: (...each) => new StubbornStanding(...each) }),
};

class StubbornStanding extends RangeOwnership {
  readonly #isGiving: (range: Parameters<RangeOwnership['owns']>[0]) => boolean;

  constructor(...dependencies: ConstructorParameters<typeof RangeOwnership>) {
    super(...dependencies);
    const [, self, topology] = dependencies;
    this.#isGiving = (range) => topology().moveOf(range)?.step?.from === self;
  }

  override owns(range: Parameters<RangeOwnership['owns']>[0]): boolean {
    return super.owns(range) || this.#isGiving(range);
  }
}

/** What was written between the first comparison and the moment when the other one stopped is missing. */
export const noLastLook: PlantedBug = {
  name: 'no-last-look',
  wrong: 'takes a range over without a last look at what the member before it has written since',
  strategies: (defaults) =>
    withTakeoverAnswers(defaults, () => {
      let isHandedOver = false;
      return (answer) => {
        isHandedOver ||= answer.type === 'handed-over';
        return answer.type === 'tree-compare-reply' && isHandedOver ? { ...answer, differing: [] } : answer;
      };
    }),
};

/** A copy goes as soon as another member is named in its place, which may be yet to take the last writes from there. */
export const erasesEarly: PlantedBug = {
  name: 'erases-early',
  wrong: 'erases its copy of a range before the next owner has all of it',
  strategies: (defaults) =>
    withHeldRanges(defaults, (topology, member, keyspace, partition) => {
      const isTaking = topology.moveOf({ partition, keyspaceId: keyspace.id })?.step?.to === member;
      return isTaking || topology.owners(keyspace, partition).includes(member);
    }),
};

/** Disks fill up with copies that nobody reads any more. */
export const keepsGivenRanges: PlantedBug = {
  name: 'keeps-given-ranges',
  wrong: 'never erases its copy of a range that it gave up',
  strategies: (defaults) => withHeldRanges(defaults, () => true),
};

/** Writes from before a deletion that was forgotten come in where the range is now: what was deleted can return. */
export const forgetsGivenWatermark: PlantedBug = {
  name: 'forgets-given-watermark',
  wrong: 'takes a range over without the point up to which its deletions were forgotten',
  strategies: (defaults) =>
    withTakeoverAnswers(defaults, (isStrong) => (answer) => {
      if (answer.type !== 'handed-over') return answer;
      const sealed = isStrong ? answer.sealed : zeroStamp;
      return { ...answer, watermark: zeroStamp, hintsSealed: zeroStamp, sealed };
    }),
};

/** The next owner accepts what the one before had promised not to. */
export const forgetsGivenPromises: PlantedBug = {
  name: 'forgets-given-promises',
  wrong: 'takes a range of a strong keyspace over without the promises of the member before it',
  strategies: (defaults) =>
    withTakeoverAnswers(defaults, (isStrong) => (answer) => {
      return isStrong && answer.type === 'handed-over' ? { ...answer, sealed: zeroStamp } : answer;
    }),
};

/** Those who decide after a change of the voters need not have heard of it: two topologies of one epoch. */
export const oldVotersDecide: PlantedBug = {
  name: 'old-voters-decide',
  wrong: 'lets the voters before decide alone that there are other voters',
  strategies: (defaults) => ({
    ...defaults,
    votersOf: ({ voters, elastic }) => {
      const before = elastic?.votersBefore ?? [];
      return [before.length === 0 ? voters : before];
    },
  }),
};

/**
 * What a member erases when copies move follows from which of them it is to have: bugs have another opinion of that.
 * @param holds whether the member keeps its copy by a topology
 */
function withHeldRanges(
  defaults: Strategies,
  holds: (topology: PlacedTopology, ...range: Parameters<PlacedTopology['holds']>) => boolean,
): Strategies {
  class OtherTakings extends IncomingRanges {
    override between(before: PlacedTopology, after: PlacedTopology): ReturnType<IncomingRanges['between']> {
      const believed: Pick<PlacedTopology, 'state' | 'keyspaceById' | 'moveOf' | 'holds'> = {
        state: after.state,
        keyspaceById: (id) => after.keyspaceById(id),
        moveOf: (range) => after.moveOf(range),
        holds: (...range) => holds(after, ...range),
      };
      return super.between(before, believed as PlacedTopology);
    }
  }
  class OtherStanding extends RangeOwnership {
    override readonly incomingRanges: IncomingRanges;

    constructor(...dependencies: ConstructorParameters<typeof RangeOwnership>) {
      super(...dependencies);
      const [engine, self] = dependencies;
      this.incomingRanges = new OtherTakings(engine, self);
    }
  }
  return { ...defaults, ownership: (...each) => new OtherStanding(...each) };
}

type TakeoverAnswer = Extract<Message, { readonly type: 'handed-over' | 'tree-compare-reply' }>;

/**
 * Bugs of a member that takes a range over are often answers that it does not go by.
 * @param heard what the member makes of an answer, in a takeover of its own; `isStrong`: of a strong keyspace
 */
function withTakeoverAnswers(
  defaults: Strategies,
  heard: (isStrong: boolean) => (answer: TakeoverAnswer) => TakeoverAnswer,
): Strategies {
  return {
    ...defaults,
    rangeReceiver: (dependencies, job) => {
      const change = heard(job.records.areRegisters);
      const isMeant = (answer: Message): answer is TakeoverAnswer =>
        answer.type === 'handed-over' || answer.type === 'tree-compare-reply';
      const ask = (request: Parameters<RangeReceiverDependencies['peers']['ask']>[0]): void => {
        const answered = (answer: Message): void =>
          (request.answered as (answer: Message) => void)(isMeant(answer) ? change(answer) : answer);
        dependencies.peers.ask({ ...request, answered });
      };
      return new RangeReceiver({ ...dependencies, peers: { ask } as RangeReceiverDependencies['peers'] }, job);
    },
  };
}
