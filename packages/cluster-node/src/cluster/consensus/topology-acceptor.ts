/**
 * This member as a voter: the acceptor of the CASPaxos register that has the topology. It answers when its new state is durable.
 *
 * A change that a majority of the voters accepted is decided, even if the member that proposed it failed before it told any other. If a
 * voter has accepted a later epoch than its own, and no member tells it about this epoch for a while, it has the voters settle the change:
 * by an operation on the register that changes nothing.
 */
import type { BatchOperation } from '@kv/lsm-storage/core';
import { accept, type AcceptorState, emptyAcceptor, prepare } from '@kv/quorum';
import {
  decodeTopologyAcceptor,
  encodeTopologyAcceptor,
  systemKey,
  type TopologyAccept,
  type TopologyPrepare,
  type TopologyReply,
  type TopologyState,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { TopologyStore } from '../topology/topology-store.ts';
import type { TopologyChanger } from './topology-changer.ts';

export interface TopologyAcceptorParts extends Uses<'clock' | 'engine' | 'random'> {
  readonly agree: TopologyChanger['agree'];
  readonly store: TopologyStore;
}

const acceptorKey = systemKey('topology-acceptor');
/** By this time the member that proposed a change has usually told all others of it. */
const settleAfterMs = 1000;
/** How long the voters may take: several rounds, also where answers are slow. */
const minTimeoutMs = 4000;
const maxTimeoutMs = 16_000;

export class TopologyAcceptor {
  readonly #parts: TopologyAcceptorParts;
  /** By the last write that was begun. */
  #state: AcceptorState<TopologyState>;
  /** The accepted epoch of which no member has told this voter. 0 after an attempt to settle it, so that the wait begins again. */
  #unsettled = 0;
  /** When to settle this epoch, in monotonic milliseconds. */
  #settleAt = 0;
  #isSettling = false;
  /**
   * Doubles after each attempt. Voters that try at the same time outbid each other, and they accepted the epoch at the same time. So each
   * of them waits for a random part of this time, and most find the epoch settled by then.
   */
  #timeoutMs = minTimeoutMs;

  /** Reads what is stored. To be made before the first write. */
  constructor(parts: TopologyAcceptorParts) {
    this.#parts = parts;
    this.#state = stateIn(parts.engine.getSync(acceptorKey));
  }

  tick(): void {
    const { agree, clock, random, store } = this.#parts;
    const accepted = this.#state.accepted?.value.epoch ?? 0;
    const now = clock.monotonicMs();
    if (this.#isSettling) return;
    if (accepted <= store.current.epoch) {
      this.#timeoutMs = minTimeoutMs;
    } else if (accepted !== this.#unsettled) {
      this.#unsettled = accepted;
      this.#settleAt = now + settleAfterMs + random.next() * this.#timeoutMs;
    } else if (now >= this.#settleAt) {
      this.#isSettling = true;
      agree((current) => current, this.#timeoutMs, this.#ended);
    }
  }

  readonly #ended = (): void => {
    this.#timeoutMs = Math.min(2 * this.#timeoutMs, maxTimeoutMs);
    this.#isSettling = false;
    this.#unsettled = 0;
  };

  /** As it is, to be written anew: what is stored of it is about to go. */
  ownRecords(): BatchOperation[] {
    if (this.#state === emptyAcceptor) return [];
    return [{ type: 'put', key: acceptorKey, value: encodeTopologyAcceptor(this.#state) }];
  }

  /**
   * Calls back once the acceptor's state is durable, or with the error that kept it from being so. Keyspaces must be droppable on a
   * full disk, so that there is room again.
   */
  serve(
    request: TopologyPrepare | TopologyAccept,
    done: (reply: TopologyReply) => void,
    failed: (error: unknown) => void,
  ): void {
    const { ballot } = request;
    const step = 'topology' in request ? accept(this.#state, ballot, request.topology) : prepare(this.#state, ballot);
    this.#state = step.state;
    // Also if it has not changed: the write that was to store it may have been refused.
    const stored = this.#parts.engine.put(acceptorKey, encodeTopologyAcceptor(step.state), { makesRoom: true });
    stored.then(() => done({ type: 'topology-reply', reply: step.reply }), failed);
  }
}

function stateIn(stored: Uint8Array | undefined): AcceptorState<TopologyState> {
  return stored === undefined ? emptyAcceptor : decodeTopologyAcceptor(stored);
}
