/**
 * Keeps up with the others' epochs: whoever sends a frame says his, and a member that finds itself behind fetches the
 * topology from there. A request that was planned with an epoch not known here waits for it.
 *
 * Before a request is refused because this member does not know its keyspace, the voters are asked: the keyspace may have been made while
 * this member was cut off.
 */
import type { TopologyState } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import type { PeerRequests } from '../calls/peer-requests.ts';
import type { TopologyStore } from '../topology/topology-store.ts';
import { isSameSet } from '../topology/voters.ts';

export interface TopologyFollowerParts extends Uses<'clock'> {
  readonly peers: PeerRequests;
  readonly stateOf: StateOf;
  readonly store: TopologyStore;
}

/** How long a member may take to tell its topology. */
const fetchWithinMs = 2000;
/** How long a request waits for the voters, and up to a tick more: that is how often deadlines are looked at. */
const answerWithinMs = 250;
/** How long what was learned is taken as new: whoever asks for what is nowhere makes the voters no work. */
const freshForMs = 100;
/** Requests that wait at once, for an epoch or for the voters: more would be a way to fill this member's memory. */
const maxWaiting = 1024;

/** @param unheard what to refuse a request with that asks for what is still unknown: too few voters told what they know */
export type Refreshed = (error: RequestError | undefined) => void;

export class TopologyFollower {
  readonly #parts: TopologyFollowerParts;
  #isFetching = false;
  /** Requests that wait for an epoch while a topology is fetched: the arguments of {@link hold}. */
  readonly #held: Parameters<TopologyFollower['hold']>[] = [];
  /** Requests that wait for the voters' answers. */
  readonly #waiting: Refreshed[] = [];
  /** What {@link refresh} says while the answers are new. */
  #lastError: RequestError | undefined;
  #freshUntil = Number.NEGATIVE_INFINITY;

  constructor(parts: TopologyFollowerParts) {
    this.#parts = parts;
  }

  /**
   * Has a member tell its topology, and goes by that if it is later. That happens before the next frame of the member is looked at, which
   * may need it.
   * @param done called once, with whether the member told a topology; never if this member stops first
   */
  fetchFrom(to: string, deadline: number, done: (isFetched: boolean) => void): void {
    const { peers, store } = this.#parts;
    const answered = (topology: TopologyState): void => {
      let isFetched = false;
      try {
        store.adopt(topology);
        isFetched = true;
      } finally {
        // It throws where the topology makes no ring. That ends the connection which brought it, and whoever waits here goes on.
        done(isFetched);
      }
    };
    const failed = (): void => done(false);
    peers.ask({ to, keyspaceId: 0, message: { type: 'topology-request' }, deadline, answered, failed });
  }

  /** A member told its epoch. */
  noteEpoch(from: string, epoch: number): void {
    const { clock, store } = this.#parts;
    if (this.#isFetching || epoch <= store.current.epoch) return;
    this.#isFetching = true;
    this.fetchFrom(from, clock.monotonicMs() + fetchWithinMs, () => {
      this.#isFetching = false;
      // Requests that still wait have a later epoch than the member that was asked. They are refused now.
      this.releaseHeld();
    });
  }

  /** Serves a request once its epoch is known here, or refuses it if that cannot be. `heard` comes first. */
  hold(epoch: number, serve: () => void, refuse: () => void): void {
    if (epoch <= this.#parts.store.current.epoch) serve();
    else if (!this.#isFetching || this.#held.length >= maxWaiting) refuse();
    else this.#held.push([epoch, serve, refuse]);
  }

  /** Serves the requests that waited for the present epoch, once all other parts go by it. */
  releaseHeld(): void {
    for (const held of this.#held.splice(0)) this.hold(...held);
  }

  /** Calls back once: as soon as a majority of the voters told what they know, or no further one says so in time. */
  refresh(done: Refreshed): void {
    const isFresh = this.#parts.clock.monotonicMs() < this.#freshUntil;
    if (isFresh || this.#waiting.length >= maxWaiting) return done(this.#lastError);
    this.#waiting.push(done);
    if (this.#waiting.length === 1) this.#askVoters();
  }

  #askVoters(): void {
    const { clock, stateOf, store } = this.#parts;
    const { voters } = store.current.state;
    const reachable = voters.filter((id) => stateOf(id) !== 'down');
    const deadline = clock.monotonicMs() + answerWithinMs;
    let [answers, pending, isOver] = [0, reachable.length, false];
    this.#lastError = tooFewVoters(voters, answers);
    const endIfOver = (): void => {
      const error = tooFewVoters(voters, answers);
      if (isOver || (error !== undefined && pending > 0)) return;
      isOver = true;
      // The members that were asked answered that others decide now.
      if (error === undefined && !isSameSet(voters, store.current.state.voters)) return this.#askVoters();
      this.#lastError = error;
      this.#freshUntil = clock.monotonicMs() + freshForMs;
      for (const done of this.#waiting.splice(0)) done(error);
    };
    for (const voter of reachable) {
      this.fetchFrom(voter, deadline, (isFetched) => {
        answers += Number(isFetched);
        pending -= 1;
        endIfOver();
      });
    }
    if (reachable.length === 0) endIfOver();
  }
}

/**
 * `undefined`: a majority of the voters answered. Members are told only of changes that a majority has accepted. So one of the voters that
 * answered knows the change, unless the change is still unsettled (see `topology-acceptor.ts`).
 */
function tooFewVoters({ length }: readonly string[], answers: number): RequestError | undefined {
  if (2 * answers > length) return undefined;
  const text = `this member does not know the keyspace, and only ${answers} of ${length} voters answered`;
  return new RequestError('TOO_FEW_VOTERS', `${text}: start a majority of them`);
}
