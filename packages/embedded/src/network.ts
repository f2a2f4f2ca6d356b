/** Carries frames between the members of one process, and between them and the client. Each frame arrives in a later turn, in order. */
import type { Link, LinkHandlers, Transport as ClientTransport } from '@kv/client-sdk';
import type { ClusterNode, Transport } from '@kv/cluster-node';
import { decodeFrame, encodeFrame } from '@kv/wire';
import { defer } from './time.ts';

/** One run of a member, from its start to its stop. */
export interface Endpoint {
  readonly member: ClusterNode;
  readonly address: string;
  /** The endpoints that it has exchanged hellos with. */
  readonly greeted: WeakSet<Endpoint>;
  /** Each function ends one link of the client, or one get that needs no link. */
  readonly links: Set<(reason: string) => void>;
}

export class Network implements ClientTransport {
  /** The running members, by id. */
  readonly #endpoints = new Map<string, Endpoint>();
  /** The id of the member at each address. A member keeps its earlier addresses, because clients may still know it by them. */
  readonly #ids = new Map<string, string>();
  /** The reason why a member has stopped, by id. */
  readonly #reasons = new Map<string, string>();
  #undeliveredRequests = 0;

  /** True while a frame of a client is on its way to a member. */
  get hasUndeliveredRequests(): boolean {
    return this.#undeliveredRequests > 0;
  }

  get firstEndpoint(): Endpoint | undefined {
    return this.#endpoints.values().next().value;
  }

  get members(): readonly ClusterNode[] {
    return Array.from(this.#endpoints.values(), ({ member }) => member);
  }

  attach(member: ClusterNode, address: string): void {
    this.#ids.set(address, member.id);
    this.#endpoints.set(member.id, { member, address, greeted: new WeakSet(), links: new Set() });
  }

  /** Cuts all links of the member, as the end of its process would. Frames on their way to or from it are lost. */
  detach(id: string, reason: string): void {
    const endpoint = this.#endpoints.get(id);
    if (endpoint === undefined) return;
    this.#endpoints.delete(id);
    this.#reasons.set(id, reason);
    for (const lose of endpoint.links) lose(reason);
    for (const other of this.members) defer(() => other.linkLost(id));
  }

  /** Returns the transport over which this member reaches the others. */
  transportOf(id: string): Transport {
    const send = (to: string, _address: string, frame: Uint8Array): void => {
      const [sender, receiver] = [this.#endpoints.get(id), this.#endpoints.get(to)];
      defer(() => {
        if (!this.#isRunning(sender)) return;
        if (!this.#isRunning(receiver)) return sender.member.linkLost(to);
        if (!sender.greeted.has(receiver)) greet(sender, receiver);
        receiver.member.receive(id, frame);
      });
    };
    return { send, queuedBytes: () => 0 };
  }

  /** Opens a link of the client. */
  open(address: string, handlers: LinkHandlers): Link {
    const id = this.#ids.get(address) ?? '';
    const endpoint = this.#endpoints.get(id);
    let isOpen = true;
    let isClosed = false;
    const cut = (): void => {
      isOpen = false;
      endpoint?.links.delete(lose);
    };
    const lose = (reason: string): void => {
      cut();
      defer(() => void (isClosed || handlers.closed(reason)));
    };
    const close = (): void => {
      cut();
      isClosed = true;
    };
    if (endpoint === undefined) {
      lose(this.#reasons.get(id) ?? 'no node has this address');
      return { send: () => undefined, close };
    }

    const { member } = endpoint;
    const budget = member.admission.client();
    const reply = (frame: Uint8Array, left: () => void): void =>
      defer(() => {
        left();
        if (isOpen) handlers.received(frame);
      });
    // The first frame is the client's hello.
    let receive = (hello: Uint8Array): void => {
      receive = (request) => member.serve(inThisRealm(request), reply, budget);
      handlers.received(encodeFrame(decodeFrame(hello).header, member.hello('node')));
    };
    endpoint.links.add(lose);
    defer(() => void (isOpen && handlers.opened()));
    const send = (frame: Uint8Array): void => {
      this.#undeliveredRequests += 1;
      defer(() => {
        this.#undeliveredRequests -= 1;
        if (isOpen) receive(frame);
      });
    };
    return { send, close };
  }

  #isRunning(endpoint: Endpoint | undefined): endpoint is Endpoint {
    return endpoint !== undefined && this.#endpoints.get(endpoint.member.id) === endpoint;
  }
}

/** Under jsdom, the client has another `Uint8Array` than the member. */
export function inThisRealm(bytes: Uint8Array): Uint8Array {
  return bytes instanceof Uint8Array ? bytes : new Uint8Array(bytes);
}

function greet(sender: Endpoint, receiver: Endpoint): void {
  sender.greeted.add(receiver);
  receiver.member.checkHello(sender.member.hello('node'));
  sender.member.checkHello(receiver.member.hello('node'), receiver.address);
}
