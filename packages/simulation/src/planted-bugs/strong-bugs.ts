/** Bugs that show in strong keyspaces. */
import { Watermarks } from '@kv/cluster-node';
import type { Decide, StorageEngine } from '@kv/lsm-storage/core';
import {
  accept,
  type AcceptorState,
  type AcceptorStep,
  type Ballot,
  compareBallots,
  noOperations,
  prepare,
  RegisterRead,
  Voters,
  zeroStamp,
} from '@kv/quorum';
import { decodeRegisterMeta } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** An acceptor keeps its promises only in memory. */
export const forgetsPromises: PlantedBug = {
  name: 'forgets-promises',
  wrong: 'keeps the promises of a strong keyspace in memory only',
  strategies: (defaults) => ({
    ...defaults,
    acceptorStore: (dependencies, rules) =>
      defaults.acceptorStore({ ...dependencies, engine: forgetful(dependencies.engine) }, rules),
  }),
};

type AcceptorEngine = Pick<StorageEngine, 'apply' | 'getMeta' | 'getEntrySync'>;

/** An engine that stores accepted values, and keeps promises in memory until the process ends. */
function forgetful(engine: AcceptorEngine): AcceptorEngine {
  const promised = new Map<string, Uint8Array>();
  return {
    getMeta: (key) => {
      const meta = promised.get(key.join());
      const stored = engine.getMeta(key);
      return meta === undefined ? stored : { deadline: 0, tombstone: false, ...stored, meta };
    },
    getEntrySync: (key) => {
      const meta = promised.get(key.join());
      const stored = engine.getEntrySync(key);
      return meta === undefined ? stored : { deadline: 0, value: new Uint8Array(0), ...stored, meta };
    },
    apply: async (key, offered, decide) => {
      const name = key.join();
      const before = promised.get(name);
      let isAccept = false;
      const judge: Decide = (current, incoming, currentValue) => {
        const kept = promised.get(name);
        const decision = decide(kept && sameAccepted(current, kept) ? kept : current, incoming, currentValue);
        if (typeof decision === 'string') return decision;
        isAccept = !sameAccepted(current, decision.meta);
        if (isAccept) return decision;
        promised.set(name, decision.meta);
        return 'keep';
      };
      const applied = await engine.apply(key, offered, judge);
      if (isAccept && promised.get(name) === before) promised.delete(name);
      return applied;
    },
  };
}

function sameAccepted(current: Uint8Array | undefined, next: Uint8Array): boolean {
  const before = current === undefined ? undefined : decodeRegisterMeta(current).accepted;
  const { accepted } = decodeRegisterMeta(next);
  if (before === undefined || accepted === undefined) return before === accepted;
  return compareBallots(before, accepted) === 0;
}

/** An acceptor ignores its promise when it is asked to accept. */
export const acceptsAnything: PlantedBug = {
  name: 'accepts-anything',
  wrong: 'accepts a value in a strong keyspace although it has promised a higher ballot',
  strategies: (defaults) => ({
    ...defaults,
    acceptorStore: (dependencies) => defaults.acceptorStore(dependencies, { prepare, accept: acceptUnseen }),
  }),
};

function acceptUnseen<Value>(state: AcceptorState<Value>, ballot: Ballot, value: Value): AcceptorStep<Value> {
  return accept({ ...state, promised: undefined }, ballot, value);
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

/** A change in a strong keyspace does not check if it was already applied. */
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
 * Seals are ignored, so a write, hint or proposal from before a purged tombstone is accepted. In an eventual keyspace
 * it would have to arrive between the seal and the watermark, which no seed has hit. `purge.test.ts` covers that case.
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
