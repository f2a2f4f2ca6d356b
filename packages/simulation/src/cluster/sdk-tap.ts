/** Reads from the frames of an SDK client what the checkers need and the SDK's results omit, such as the version of a failed write. */
import type { ClientPorts, Link, LinkHandlers } from '@kv/client-sdk/core';
import type { Version } from '@kv/quorum';
import { decodeFrame, type Message } from '@kv/wire';
import { framesIn } from '@kv/wire/internal';
import { fingerprint, textOf } from '../history/fingerprint.ts';
import type { OperationIntent } from './client-operation.ts';

/** The version and the deadline with which a write was sent in an eventual keyspace. */
export interface SentWrite {
  readonly version: Version | undefined;
  /** In milliseconds since 1970. Undefined if the value lives for ever, or if the coordinator sets its deadline. */
  readonly deadline: number | undefined;
}

/** After nodes have refused the SDK's timestamps for this long, the SDK may use a timestamp below a version that it has seen. */
const maxRefusedMs = 3000;

export class SdkTap {
  /** The ports for the client. */
  readonly ports: ClientPorts;
  /** The address of the node that sent the latest frame. A call ends before the next frame arrives. */
  lastAnswerFrom: string | undefined;
  mayHaveGivenUpVersions = false;
  #firstRefusedAt: number | undefined;
  /** The sent writes, by key and value. Values are unique, but two deletes of a key cannot be told apart. */
  readonly #writes = new Map<string, readonly SentWrite[]>();

  constructor(ports: ClientPorts) {
    const open = (address: string, handlers: LinkHandlers): Link => {
      const received = (frame: Uint8Array): void => {
        this.#received(address, decodeFrame(frame).message);
        handlers.received(frame);
      };
      const link = ports.transport.open(address, { ...handlers, received });
      const send = (frame: Uint8Array): void => {
        for (const { message } of framesIn(decodeFrame(frame))) this.#sent(message);
        link.send(frame);
      };
      return { ...link, send };
    };
    this.ports = { ...ports, transport: { open } };
  }

  /**
   * Call this before an operation begins. The returned function lists the versions and deadlines that the operation has sent so far.
   */
  follow({ kind, key, value }: OperationIntent): () => readonly SentWrite[] {
    if (kind === 'get') return () => [];
    const name = nameOf(key, value);
    this.#writes.delete(name);
    return () => this.#writes.get(name) ?? [];
  }

  #sent(message: Message): void {
    if (message.type !== 'put' && message.type !== 'delete' && message.type !== 'put-sibling') return;
    const { value, deadline }: { readonly value?: Uint8Array; readonly deadline?: number } =
      message.type === 'put-sibling'
        ? { ...message.content, ...message.expiry }
        : message.type === 'put'
          ? message
          : {};
    const name = nameOf(textOf(message.key), value);
    this.#writes.set(name, [...(this.#writes.get(name) ?? []), { version: message.version, deadline }]);
  }

  #received(address: string, message: Message): void {
    this.lastAnswerFrom = address;
    if (message.type !== 'error' || message.code !== 'STAMP_TOO_FAR_AHEAD') return;
    const now = this.ports.clock.monotonicMs();
    this.mayHaveGivenUpVersions = now - (this.#firstRefusedAt ??= now) >= maxRefusedMs;
  }
}

function nameOf(key: string, value: Uint8Array | undefined): string {
  return `${key} ${value === undefined ? '' : fingerprint(value)}`;
}
