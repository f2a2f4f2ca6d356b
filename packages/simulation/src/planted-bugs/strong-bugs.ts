/** Bugs that show in strong keyspaces. */
import { Watermarks } from '@kv/cluster-node/internal';
import {
  accept,
  acceptIfCurrent,
  type AcceptorState,
  noOperations,
  prepare,
  RegisterRead,
  Voters,
  zeroStamp,
} from '@kv/quorum';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** An acceptor keeps promises in memory, and stores no seal above them. */
export const forgetsPromises: PlantedBug = {
  name: 'forgets-promises',
  wrong: 'forgets the promises of a strong keyspace in a restart',
  strategies: (defaults) => ({ ...defaults, watermarks: (dependencies) => new NoNextSeal(dependencies) }),
};

class NoNextSeal extends Watermarks {
  override sealAtNextStart(...[, , done]: Parameters<Watermarks['sealAtNextStart']>): void {
    done(true);
  }
}

/** A purge drops the promises that are in memory, as if the purge's seal were higher than all of them. */
export const purgesPromises: PlantedBug = {
  name: 'purges-promises',
  wrong: 'forgets the promises of a strong keyspace in a purge',
  strategies: (defaults) => ({
    ...defaults,
    watermarks: (dependencies) => new CountsPurges(dependencies),
    acceptorStore: (dependencies, rules) => {
      const { promises: real, watermarks } = dependencies;
      if (real === undefined || !(watermarks instanceof CountsPurges)) throw new Error('the bug cannot be planted');
      const purgesAtPromise = new Map<string, number>();
      const isKept = ({ key }: Parameters<typeof real.of>[0]): boolean =>
        purgesAtPromise.get(key.join()) === watermarks.purges;
      const promises: typeof real = {
        cover: (...given) => real.cover(...given),
        of: (at) => (isKept(at) ? real.of(at) : undefined),
        answeredFor: (at) => (isKept(at) ? real.answeredFor(at) : undefined),
        hold: (at, ballot) => {
          purgesAtPromise.set(at.key.join(), watermarks.purges);
          real.hold(at, ballot);
        },
        answering: (...given) => real.answering(...given),
      };
      return defaults.acceptorStore({ ...dependencies, promises }, rules);
    },
  }),
};

class CountsPurges extends Watermarks {
  purges = 0;

  /** Every purge round begins with this step. */
  override sealHints(...given: Parameters<Watermarks['sealHints']>): void {
    this.purges += 1;
    super.sealHints(...given);
  }
}

/** An acceptor ignores its promise when it is asked to accept. */
export const acceptsAnything: PlantedBug = {
  name: 'accepts-anything',
  wrong: 'accepts a value in a strong keyspace although it has promised a higher ballot',
  strategies: (defaults) => ({
    ...defaults,
    acceptorStore: (dependencies) =>
      defaults.acceptorStore(dependencies, {
        prepare,
        accept: (state, ...rest) => accept(withoutPromise(state), ...rest),
        acceptIfCurrent: (state, ...rest) => acceptIfCurrent(withoutPromise(state), ...rest),
      }),
  }),
};

function withoutPromise<Value>(state: AcceptorState<Value>): AcceptorState<Value> {
  return { ...state, promised: undefined };
}

/** A read of a strong keyspace does not ask a majority. */
export const believesOneAcceptor: PlantedBug = {
  name: 'believes-one-acceptor',
  wrong: 'answers a read in a strong keyspace with the value of one owner, without a majority',
  strategies: (defaults) => ({
    ...defaults,
    registerRead: (voters) => new RegisterRead(new Voters(voters.all.slice(0, 1))),
  }),
};

/** A change in a strong keyspace does not check whether an earlier try of the same change was applied. */
export const forgetsOperations: PlantedBug = {
  name: 'forgets-operations',
  wrong: 'makes a change in a strong keyspace again when the client retries it',
  strategies: (defaults) => ({
    ...defaults,
    changeOnce: (change) => {
      const step = defaults.changeOnce(change);
      return (current) => step(current && { ...current, memory: noOperations });
    },
  }),
};

/**
 * Seals are ignored, so a write, hint or proposal from before a purged tombstone is accepted. In an eventual keyspace the write would
 * have to arrive between the seal and the watermark. No seed has hit that case, but `purge.test.ts` covers it.
 */
export const forgetsSeals: PlantedBug = {
  name: 'forgets-seals',
  wrong: 'accepts writes, hints and ballots that are older than its seal',
  strategies: (defaults) => ({ ...defaults, watermarks: (dependencies) => new OpenMarks(dependencies) }),
};

class OpenMarks extends Watermarks {
  override of(range: Parameters<Watermarks['of']>[0]): ReturnType<Watermarks['of']> {
    return { ...super.of(range), sealed: zeroStamp, hintsSealed: zeroStamp };
  }
}
