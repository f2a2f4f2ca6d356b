/**
 * Has the members agree on the next epoch: runs operations on the topology register until one of them has made the change, and tells every
 * member the result. The voters decide. Only if most of them are lost for good, all members that are left decide.
 */
import { type Change, RegisterOperation, type RegisterRequest, type RegisterResult, Voters } from '@kv/quorum';
import type { TopologyAccept, TopologyAdopted, TopologyMember, TopologyPrepare, TopologyState } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import type { Handshake } from '../calls/handshake.ts';
import type { PeerRequests } from '../calls/peer-requests.ts';
import { RoundTimer } from '../clocks/round-timer.ts';
import type { TopologyStore } from '../topology/topology-store.ts';
import { covers, epochsAhead, isSameSet, type VoterSets, type votersOf, withVotersBefore } from '../topology/voters.ts';
import { driveRegister } from './register-driver.ts';
import type { TopologyFollower } from './topology-follower.ts';

export interface TopologyChangerParts extends Uses<'clock' | 'identity' | 'random' | 'self' | 'timers'> {
  readonly follower: TopologyFollower;
  readonly handshake: Handshake;
  readonly peers: PeerRequests;
  readonly stateOf: StateOf;
  readonly store: TopologyStore;
  readonly strategies: { readonly votersOf: typeof votersOf };
}

/**
 * - `changed`: decided. `behind` names the members that are not believed down and have not said by the deadline that they
 *   go by it; every request that begins now at any other member that is not believed down goes by it.
 * - `refused`: the change makes no sense for the topology as it is, or its id is none (see `KeyspaceChangeRequest`).
 *   Nothing was changed; only of `OPERATION_FORGOTTEN` an earlier try may have been.
 * - `unavailable`: too few voters can be reached; nothing was changed.
 * - `unknown`: it may be decided, now or later; tried again under the same id it is the same change.
 */
export type TopologyChangeResult =
  | { readonly outcome: 'changed'; readonly topology: TopologyState; readonly behind: readonly string[] }
  | { readonly outcome: 'refused'; readonly error: RequestError }
  | { readonly outcome: 'unavailable' | 'unknown' };

/** For the answer to reach whoever asked by its deadline, though a member did not say anything. */
const replyMarginMs = 50;
/** How often it checks for which members it still waits. Then it also tells those again that refused or could not be reached. */
const pollMs = 100;
/** A member that has not answered for so long is told again. */
const resendAfterMs = 500;

/** `settled`: what was found is decided now, and the change is yet to be made. */
type Verdict =
  | { readonly topology: TopologyState }
  | { readonly settled: TopologyState }
  | { readonly error: RequestError };

/** Returns the topology after the change, or the same object if the change was made already. May throw a RequestError. */
type Next = (current: TopologyState) => TopologyState;
type Done = (result: TopologyChangeResult) => void;

const memberWentSilent = new RequestError(
  'MEMBER_DOWN',
  'a member stopped answering, and nothing was changed: ask again',
);

export class TopologyChanger {
  readonly #parts: TopologyChangerParts;
  /** Of all changes together: one that begins anew must not outbid the others sooner than they can end. */
  readonly #roundTimer = new RoundTimer();
  #operations = 0;

  constructor(parts: TopologyChangerParts) {
    this.#parts = parts;
  }

  /**
   * Has the voters agree on the topology that `next` returns.
   *
   * An operation asks the voters that it knows, and may find that others have replaced them. An epoch that changes the voters is accepted
   * by a majority of the old voters and a majority of the new ones, so an operation that still asks the old ones finds it. That epoch must
   * be settled by both sets before another one is built on it. Else a later epoch, which needs only the new voters, would pass for decided
   * while the old ones may still decide otherwise. Ballots rise from epoch to epoch, also when the voters change: each one is asked of a
   * majority of the voters that accepted the one before.
   */
  readonly agree = (next: Next, timeoutMs: number, done: Done): void => {
    const { clock, store, strategies } = this.#parts;
    const deadline = clock.monotonicMs() + timeoutMs;
    const setsOf = strategies.votersOf;
    /** The last one that is known to be decided. */
    let known = store.current.state;
    /** Whether an attempt proposed the change, or found that an earlier try had: a proposal that was outbid may still be accepted. */
    let isProposed = false;
    /** @param settles whether only to confirm the change that was found */
    const ask = (voters: VoterSets, settles: boolean): void => {
      /** What comes next where not these voters are to decide, but others. */
      let askOthers: (() => void) | undefined;
      const switchVoters = (
        others: VoterSets,
        isFound: boolean,
        topology: TopologyState,
      ): Change<TopologyState, Verdict> => {
        askOthers = () => ask(others, isFound);
        // The voters before never accepted a recovery together. Whoever finds one completes it.
        if (topology.epoch >= known.epoch + epochsAhead) known = topology;
        return { result: { topology }, leave: true };
      };
      const propose = (found: TopologyState | undefined): Change<TopologyState, Verdict> => {
        // The voters that a recovery names may have accepted less than is known. They are told, or it would be taken back.
        const isMissing = found === undefined ? settles : found.epoch < known.epoch;
        // While the register is empty, only the first epoch is decided: every member made that of its configuration.
        const current = found === undefined || isMissing ? known : found;
        const catchUp = isMissing && { next: current };
        const isNewer = current.epoch > known.epoch;
        const evaluated = this.#evaluate(current, next);
        isProposed ||= isAlreadyMade(evaluated);
        if (isNewer && !covers(voters, setsOf(current))) return switchVoters(setsOf(current), true, current);
        if (settles || (isNewer && setsOf(current).length > 1)) return { ...catchUp, result: { settled: current } };
        if (evaluated.next !== undefined) {
          if (!covers(voters, setsOf(evaluated.next))) return switchVoters(setsOf(evaluated.next), false, current);
          isProposed = true;
        }
        return { ...catchUp, ...evaluated };
      };
      this.#decide(new Voters(...voters), propose, deadline, (result) => {
        if (askOthers !== undefined) return askOthers();
        if (result.outcome !== 'done') {
          // If no voter answers, this member itself may know that an earlier try made the change.
          const mayBeMade = isProposed || isAlreadyMade(this.#evaluate(store.current.state, next));
          return done({ outcome: mayBeMade ? 'unknown' : result.outcome });
        }
        const verdict = result.result;
        if ('topology' in verdict) return this.#broadcast(verdict.topology, deadline, done);
        if ('settled' in verdict) {
          known = verdict.settled;
          return ask([known.voters], false);
        }
        // Members may not have heard of the epoch that the change was refused for. They are told once, for nobody waits for them.
        if (result.value !== undefined) this.#broadcast(result.value, clock.monotonicMs(), () => undefined);
        // Its own try may be what so many changes came behind.
        const mayBeMade = verdict.error.code === 'OPERATION_FORGOTTEN' && isProposed;
        done(mayBeMade ? { outcome: 'unknown' } : { outcome: 'refused', error: verdict.error });
      });
    };
    ask([known.voters], false);
  };

  /**
   * Has all members that are left decide about the topology, once, when most voters are lost for good. All of them must take part: a member
   * that did not would continue with the lost members if these came back.
   *
   * They accept the epoch as voters do, under a higher ballot than any before. So the next voters build on it.
   * @param lost names of the lost members
   * @param next returns the topology without them
   */
  async recover(lost: readonly string[], next: Next, timeoutMs: number): Promise<TopologyChangeResult> {
    const { clock, handshake, store } = this.#parts;
    const deadline = clock.monotonicMs() + timeoutMs;
    try {
      // A change that is not allowed is refused before any member is asked.
      next(store.current.state);
      const survivors = await this.#fetchFromAll(lost, deadline);
      const topology = next(store.current.state);
      handshake.checkReaders(store.current.state, topology);
      const change = (found: TopologyState | undefined): Change<TopologyState, TopologyState> => {
        const result = found === undefined || found.epoch < topology.epoch ? topology : farAbove(found, topology);
        return { next: result, result };
      };
      const everyone = new Voters(...survivors.map((member) => [member]));
      return await new Promise<TopologyChangeResult>((done) =>
        this.#decide(everyone, change, deadline, (decided) => {
          if (decided.outcome === 'done') this.#broadcast(decided.result, deadline, done);
          else
            done(
              decided.outcome === 'unknown' ? { outcome: 'unknown' } : { outcome: 'refused', error: memberWentSilent },
            );
        }),
      );
    } catch (error) {
      if (error instanceof RequestError) return { outcome: 'refused', error };
      throw error;
    }
  }

  /**
   * Asks all members that are not lost for their topologies. Then this member has the newest one.
   * @returns the ids of these members
   * @throws RequestError MEMBER_DOWN
   */
  async #fetchFromAll(lost: readonly string[], deadline: number): Promise<readonly string[]> {
    const { follower, store } = this.#parts;
    const ask = ({ id }: TopologyMember): Promise<boolean> =>
      new Promise((done) => follower.fetchFrom(id, deadline, done));
    for (let fetched: readonly string[] = []; ; ) {
      const members = store.current.state.members.filter(({ name }) => !lost.includes(name));
      const ids = members.map(({ id }) => id);
      if (isSameSet(ids, fetched)) return ids;
      const answers = await Promise.all(members.map(ask));
      const silent = members.filter((_, index) => answers[index] === false).map(({ name }) => name);
      if (silent.length > 0) {
        const why = `${silent.join(', ')} did not answer`;
        throw new RequestError('MEMBER_DOWN', `${why}: all members that are not lost for good have to run`);
      }
      fetched = ids;
    }
  }

  /** What becomes of the change, on top of the epoch that is decided. */
  #evaluate(current: TopologyState, next: Next): Change<TopologyState, Verdict> {
    try {
      const topology = next(current);
      if (topology === current) return { result: { topology } };
      const complete = withVotersBefore(current, topology);
      this.#parts.handshake.checkReaders(current, complete);
      return { next: complete, result: { topology: complete } };
    } catch (error) {
      if (error instanceof RequestError) return { result: { error } };
      throw error;
    }
  }

  /**
   * Tells every member of an epoch that was decided. A member answers when it has stored this epoch. Members that are believed down, or
   * were never heard, are told too, but nobody waits for their answers: they hear of the epoch with the first frame of any member, before
   * they serve requests.
   * @param done called once, by the deadline
   */
  #broadcast(topology: TopologyState, deadline: number, done: Done): void {
    const { self, clock, peers, stateOf, timers } = this.#parts;
    const until = deadline - Math.min(replyMarginMs, Math.max(0, deadline - clock.monotonicMs()) / 10);
    const ids = topology.members.map(({ id }) => id);
    /** The members that have not answered, and when to tell them again. */
    const unanswered = new Map(ids.map((id) => [id, Number.POSITIVE_INFINITY]));
    // A member that is only suspected may still serve its clients.
    const mustAnswer = (id: string): boolean => ['alive', 'suspect'].includes(stateOf(id));
    let isOver = false;
    const endIfOver = (): void => {
      // A member that came back is waited for again.
      const awaited = [...unanswered.keys()].filter(mustAnswer);
      if (isOver || (awaited.length > 0 && clock.monotonicMs() < until)) return;
      isOver = true;
      done({ outcome: 'changed', topology, behind: awaited });
    };
    const ask = (to: string): void => {
      unanswered.set(to, clock.monotonicMs() + resendAfterMs);
      const failed = (): void => {
        if (unanswered.has(to)) unanswered.set(to, 0);
      };
      const answered = ({ epoch }: TopologyAdopted): void => {
        if (epoch < topology.epoch) return failed();
        unanswered.delete(to);
        endIfOver();
      };
      const message = { type: 'topology-adopt', topology } as const;
      peers.ask({ to, keyspaceId: 0, message, deadline: until, answered, failed });
    };
    const poll = (): void => {
      endIfOver();
      if (isOver) return;
      const now = clock.monotonicMs();
      for (const [id, at] of [...unanswered]) if (now >= at && mustAnswer(id)) ask(id);
      timers.set(Math.min(pollMs, until - now), poll);
    };
    // This member adopts the epoch first, so that its frames to the others name this epoch.
    for (const id of [self, ...ids.filter((each) => each !== self)]) ask(id);
    poll();
  }

  /** Drives one operation of the register. Calls back once, by the deadline. */
  #decide<Result>(
    voters: Voters,
    change: (found: TopologyState | undefined) => Change<TopologyState, Result>,
    deadline: number,
    done: (result: RegisterResult<TopologyState, Result>) => void,
  ): void {
    const { identity, random, timers, peers, clock } = this.#parts;
    const roundTimer = this.#roundTimer;
    this.#operations += 1;
    const operation = new RegisterOperation(voters, change, {
      proposer: `${identity.nodeId}.${identity.generation}.${this.#operations}`,
      random,
      // As it is when the pause begins: the first answers that a member hears may be those that outbid it.
      get pauseMs() {
        return 2 * roundTimer.roundMs;
      },
    });
    let expire = (): void => undefined;
    const timer = timers.set(Math.max(0, deadline - clock.monotonicMs()), () => expire());
    expire = driveRegister({
      ...{ operation, timers },
      ask: (request) => (to, answered, failed) => {
        const askedAt = clock.monotonicMs();
        peers.ask({
          ...{ to, keyspaceId: 0, message: messageOf(request), deadline, failed },
          answered: ({ reply }) => {
            roundTimer.record(clock.monotonicMs() - askedAt);
            answered(reply);
          },
        });
      },
      done: (result) => {
        timer.cancel();
        done(result);
      },
    });
  }
}

/** Whether the topology that was judged has the change already. */
function isAlreadyMade({ next, result }: Change<TopologyState, Verdict>): boolean {
  return next === undefined && 'topology' in result;
}

/**
 * A member may have accepted a later epoch from an earlier attempt, and a member that was lost since may have built on that one. So the new
 * epoch is far above it.
 */
function farAbove({ epoch }: TopologyState, topology: TopologyState): TopologyState {
  const next = epoch + epochsAhead;
  return { ...topology, epoch: next, keyspaces: topology.keyspaces.map((keyspace) => ({ ...keyspace, since: next })) };
}

function messageOf(request: RegisterRequest<TopologyState>): TopologyPrepare | TopologyAccept {
  return request.type === 'prepare'
    ? { type: 'topology-prepare', ballot: request.ballot }
    : { type: 'topology-accept', ballot: request.ballot, topology: request.value };
}
