/** Serves the gets of a store with one node by a plain call, without frames and without a turn of the event loop. */
import type { ClientPorts } from '@kv/client-sdk';
import { type Clock, type ClusterNode, RequestError } from '@kv/cluster-node';
import type { Get, Message } from '@kv/wire';
import { inThisRealm, type Network } from './network.ts';
import { defer } from './time.ts';

export type GetDirectly = NonNullable<ClientPorts['getDirectly']>;
type Header = Parameters<GetDirectly>[0];
type Answer = ReturnType<GetDirectly>;

/** After gets have kept the event loop for this long, further ones wait for its next turn, so that timers and input are served. */
const maxTurnMs = 1;
/** Further gets go over a link, where the client's queue and the node's budget of memory limit them. */
const maxUnanswered = 128;

export class DirectGets {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #budgets = new WeakMap<ClusterNode, ReturnType<ClusterNode['admission']['client']>>();
  /** Begins with the first get in a turn of the event loop. */
  #turn: { readonly beganAt: number; readonly ended: Promise<void> } | undefined;
  #unanswered = 0;

  constructor(network: Network, clock: Clock) {
    this.#network = network;
    this.#clock = clock;
  }

  get(header: Header, get: Get): Answer {
    // A get must not overtake a request that was sent before it.
    if (this.#network.hasUndeliveredRequests || this.#unanswered >= maxUnanswered) return undefined;
    const now = this.#clock.monotonicMs();
    const { beganAt, ended } = (this.#turn ??= this.#beginTurn(now));
    const answer = now - beganAt < maxTurnMs ? this.#serve(header, get) : ended.then(() => this.#serve(header, get));
    if (!(answer instanceof Promise)) return answer;
    this.#unanswered += 1;
    return answer.finally(() => (this.#unanswered -= 1));
  }

  #beginTurn(beganAt: number): { beganAt: number; ended: Promise<void> } {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    defer(() => {
      this.#turn = undefined;
      resolve();
    });
    return { beganAt, ended };
  }

  #serve({ keyspaceId: keyspace, epoch, deadlineMs: timeoutMs }: Header, get: Get): Answer {
    const endpoint = this.#network.firstEndpoint;
    // The client learns of a newer topology from the header of a frame.
    if (endpoint?.member.entrance.topology.epoch !== epoch) return undefined;
    const { member, links } = endpoint;
    let reply: Message | undefined;
    let isOver = false;
    let resolve: ((reply: Message | undefined) => void) | undefined;
    const end = (message?: Message): void => {
      reply = message?.type === 'get-reply' ? copyOf(message) : undefined;
      isOver = true;
      if (resolve === undefined) return;
      links.delete(refuse);
      resolve(reply);
    };
    const refuse = (): void => end();
    const client = this.#budgets.getOrInsertComputed(member, () => member.admission.client());
    try {
      const call = { caller: undefined, client, keyspace, epoch, timeoutMs, answer: end, refuse };
      member.entrance.serve({ ...get, key: inThisRealm(get.key) }, call);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      return undefined;
    }
    if (isOver) return reply;
    // The node may be stopped before it answers.
    links.add(refuse);
    return new Promise((done) => (resolve = done));
  }
}

/** The client hands a part of the receipt to its caller, and other receipts may share that part. It only reads the bytes. */
function copyOf(reply: Extract<Message, { type: 'get-reply' }>): Message {
  const { receipt } = reply;
  return { ...reply, receipt: { ...receipt, repairs: { ...receipt.repairs } } };
}
