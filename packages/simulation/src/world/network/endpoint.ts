/** An address at which one incarnation of a machine receives frames. */
import type { Incarnation } from '../kernel/incarnation.ts';

export interface EndpointHandlers {
  /** The receiver owns the bytes. */
  receive(from: string, bytes: Uint8Array): void;
  /** The link to `peer` broke or could not be made. Unanswered frames may or may not have arrived. */
  linkLost?(peer: string): void;
}

export class Endpoint {
  readonly address: string;
  readonly incarnation: Incarnation;
  readonly handlers: EndpointHandlers;
  closed = false;

  constructor(address: string, incarnation: Incarnation, handlers: EndpointHandlers) {
    this.address = address;
    this.incarnation = incarnation;
    this.handlers = handlers;
  }

  /** False once the endpoint is closed or its incarnation has died. */
  get listening(): boolean {
    return !this.closed && this.incarnation.alive;
  }
}
