/** The entry points of topology consensus: keyspace changes from clients, and topology messages from other members. */
import {
  changeIdAt,
  changeIdMs,
  features,
  type KeyspaceChange,
  type TopologyAccept,
  type TopologyPrepare,
  type TopologyState,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { asRequestError, RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import { refusal } from '../../base/refusals.ts';
import type { Handler, Handlers } from '../calls/handler.ts';
import type { Handshake } from '../calls/handshake.ts';
import type { MemberClocks } from '../clocks/member-clocks.ts';
import type { AddressBook } from '../membership/address-book.ts';
import { changeKeyspace, rememberedId } from '../topology/change-keyspace.ts';
import { checkMoves } from '../topology/move-checks.ts';
import { withRenames } from '../topology/renames.ts';
import type { TopologyStore } from '../topology/topology-store.ts';
import type { TopologyAcceptor } from './topology-acceptor.ts';
import type { TopologyChanger, TopologyChangeResult } from './topology-changer.ts';

export interface KeyspaceChangeParts extends Uses<'clock' | 'random' | 'ready'> {
  readonly agree: TopologyChanger['agree'];
  readonly clocks: MemberClocks;
  readonly handshake: Handshake;
  readonly room: {
    readonly isKnown: boolean;
    refusalOf(next: TopologyState, timeoutMs: number): Promise<RequestError | undefined>;
  };
  readonly stateOf: StateOf;
  readonly store: TopologyStore;
}

export interface KeyspaceChangeRequest {
  /**
   * A lowercase UUID of version 7 (see `changeIdAt` in `@kv/wire`). Use the same id for every try, so that the change
   * is made at most once. A different change under the same id counts as a new one. The cluster remembers the 16 ids
   * with the latest times, and refuses an older id with `OPERATION_FORGOTTEN`. Default: a new id, for a change that
   * will not be retried.
   */
  readonly id?: string | undefined;
  readonly change: KeyspaceChange;
  /** Milliseconds from now. */
  readonly timeoutMs: number;
}

const changeIdForm = 'a change has a UUID of version 7 in lowercase as its id';

/** @throws RequestError NOT_READY */
export function changeKeyspaces(
  { agree, clock, clocks, handshake, random, ready, room, stateOf, store }: KeyspaceChangeParts,
  { id, change, timeoutMs }: KeyspaceChangeRequest,
  done: (result: TopologyChangeResult) => void,
): void {
  if (!ready()) throw new RequestError('NOT_READY', 'this member is still starting');
  const deadline = clock.monotonicMs() + timeoutMs;
  const refused = (error: RequestError): void => done({ outcome: 'refused', error });
  const begin = (known: string): void => {
    const next = (current: TopologyState): TopologyState => {
      const changed = changeKeyspace(current, known, change);
      if (change.kind === 'alter' && changed.elastic !== current.elastic) checkMoves(current, stateOf);
      // A member of an earlier release could not read the record of a rename.
      const hasOlder = handshake.membersWithout(current.members, features.release4, true).length > 0;
      if (changed === current || (hasOlder && current.renames === undefined)) return changed;
      return withRenames(current, changed, clocks.offsets.latestMs() ?? clocks.corrected.wallMs());
    };
    const decide = (): void => agree(next, deadline - clock.monotonicMs(), done);
    const planned = change.kind === 'alter' && room.isKnown ? withNewMoves(store.current.state, next) : undefined;
    if (planned === undefined) return decide();
    void room.refusalOf(planned, timeoutMs).then((error) => (error === undefined ? decide() : refused(error)));
  };
  if (id === undefined) {
    const digits = Array.from({ length: 19 }, () => Math.floor(random.next() * 16).toString(16)).join('');
    return clocks.stamps.issue(({ ms }) => begin(changeIdAt(ms, digits)), refused, true, deadline);
  }
  const ms = changeIdMs(id);
  if (ms === undefined) return refused(new RequestError('INVALID_CHANGE_ID', `${changeIdForm}, got ${id}`));
  try {
    // Check the id's time once, where it enters the cluster. Ids far in the future would push all others out of the
    // remembered list.
    clocks.admit({ ms, counter: 0 });
  } catch (thrown) {
    const error = asRequestError(thrown);
    if (error instanceof RequestError) return refused(error);
    throw error;
  }
  begin(rememberedId(id, ms, change));
}

/** Returns the next topology if it moves copies. A refusal is left to the voters, whose topology may be newer. */
function withNewMoves(
  state: TopologyState,
  next: (current: TopologyState) => TopologyState,
): TopologyState | undefined {
  try {
    const changed = next(state);
    return changed.elastic === state.elastic ? undefined : changed;
  } catch (error) {
    if (error instanceof RequestError) return undefined;
    throw error;
  }
}

export interface TopologyHandlerParts extends Uses<'failures' | 'ready'> {
  readonly addresses: AddressBook;
  readonly store: TopologyStore;
  readonly voter: TopologyAcceptor;
}

/** Serves the topology to other members, adopts theirs, and votes on the next epoch. */
export function topologyHandlers({ addresses, failures, ready, store, voter }: TopologyHandlerParts): Handlers {
  const vote: Handler<TopologyPrepare | TopologyAccept> = {
    serve(message, _, reply) {
      if (!ready()) return reply(refusal('NOT_READY', 'this member is still starting'));
      voter.serve(message, reply, (error) => {
        reply(refusal('STORAGE_FAILED', 'this voter could not make its word durable'));
        failures.writeFailed(error);
      });
    },
  };
  return {
    'topology-request': {
      serve: (_message, _target, reply) => reply({ type: 'topology', ...addresses.applyTo(store.current.state) }),
    },
    'topology-adopt': {
      serve({ topology }, _, reply) {
        store.adoptDurably(topology, (stored) => {
          if (stored) reply({ type: 'topology-adopted', epoch: store.current.epoch });
          else reply(refusal('DISK_FULL', 'this member could not make the topology durable'));
        });
      },
    },
    'topology-prepare': vote,
    'topology-accept': vote,
  };
}
