/** Has keyspaces changed for clients; and tells other members the topology, adopts theirs and votes about the next one. */
import { changeIdAt, changeIdMs, type KeyspaceChange, type Message, type TopologyState } from '@kv/wire';
import { asRequestError } from '../coordinator/request-checks.ts';
import { RequestError } from '../errors.ts';
import { checkMoves } from '../moving/member-change.ts';
import type { Uses } from '../parts.ts';
import { refusal } from '../serving/checks.ts';
import type { Reply } from '../serving/member-server.ts';
import { changeKeyspace, rememberedId } from './change-keyspace.ts';
import type { TopologyChangeResult } from './topology-changer.ts';

type ChangeParts = Uses<'agree' | 'clock' | 'clocks' | 'random' | 'ready' | 'stateOf'>;
type ServeParts = Uses<'addresses' | 'failures' | 'ready' | 'store' | 'voter'>;

/** What a client asks of the topology. */
export interface KeyspaceChangeRequest {
  /**
   * A UUID of version 7 in lowercase (see `changeIdAt` in `@kv/wire`), the same for every try: a change that was made is not
   * made again. Under the same id another change is another one. The last 16 in the order of the ids' times are remembered, and
   * one that is below all of them is refused as `OPERATION_FORGOTTEN`. Default: the change is not tried again, and gets an id
   * here.
   */
  readonly id?: string | undefined;
  readonly change: KeyspaceChange;
  /** Milliseconds from now. */
  readonly timeoutMs: number;
}

const changeIdForm = 'a change has a UUID of version 7 in lowercase as its id';

/** @throws RequestError NOT_READY */
export function changeKeyspaces(
  { agree, clock, clocks, random, ready, stateOf }: ChangeParts,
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
      return changed;
    };
    agree(next, deadline - clock.monotonicMs(), done);
  };
  if (id === undefined) {
    const digits = Array.from({ length: 19 }, () => Math.floor(random.next() * 16).toString(16)).join('');
    return clocks.stamps.issue(({ ms }) => begin(changeIdAt(ms, digits)), refused, true);
  }
  const ms = changeIdMs(id);
  if (ms === undefined) return refused(new RequestError('INVALID_CHANGE_ID', `${changeIdForm}, got ${id}`));
  try {
    // Its time is judged once, here, where it enters the cluster: one far ahead would have all others forgotten.
    clocks.admit({ ms, counter: 0 });
  } catch (thrown) {
    const error = asRequestError(thrown);
    if (error instanceof RequestError) return refused(error);
    throw error;
  }
  begin(rememberedId(id, ms, change));
}

/** Answers what other members ask of this one about the topology. */
export function serveTopology(parts: ServeParts, message: Message, reply: Reply): void {
  const { addresses, failures, ready, store, voter } = parts;
  switch (message.type) {
    case 'topology-request':
      return reply({ type: 'topology', ...addresses.applyTo(store.current.state) });
    case 'topology-adopt':
      return store.adoptDurably(message.topology, (stored) => {
        if (stored) reply({ type: 'topology-adopted', epoch: store.current.epoch });
        else reply(refusal('DISK_FULL', 'this member could not make the topology durable'));
      });
    case 'topology-prepare':
    case 'topology-accept':
      if (!ready()) return reply(refusal('NOT_READY', 'this member is still starting'));
      return voter.serve(message, reply, (error) => {
        reply(refusal('STORAGE_FAILED', 'this voter could not make its word durable'));
        failures.ofWrite(error);
      });
    default:
      return;
  }
}
