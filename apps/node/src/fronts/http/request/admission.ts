/**
 * Takes an HTTP request through the member's entrance. The request first waits for the topology, because the memory for a write
 * depends on the replicas of its keyspace. It then reserves that memory before its body is read, and gives it back when its answer has
 * left or its connection broke. All requests of one connection count as one client, unless they carry different tokens.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { HttpBindings } from '@hono/node-server';
import type { Admission, BudgetShare, Caller, ClientBudget, Entrance, RequestError } from '@kv/cluster-node';
import { type ClientCall, clientRequest } from '@kv/cluster-node/internal';
import type { Message } from '@kv/wire';
import type { MessageType } from '@kv/wire/internal';
import { budgetOwnerOf } from '../../../security/budget-owner.ts';
import { callerIn } from './authentication.ts';
import { isDeclaredTooLarge, readBoundedBody, tooLarge } from './body.ts';
import { onceEnded } from './request-end.ts';
import { traceparentOf } from './traces.ts';

/** The dependencies of all routes that work on keys and keyspaces. */
export interface EntranceDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly entrance: () => Entrance;
  /** Returns undefined if the node authenticates no one. */
  readonly callerOf: (incoming: IncomingMessage) => Caller | undefined;
}

/** The sender of a message, and its keyspace. */
export type Sender = Omit<ClientCall, 'answer' | 'refuse'>;

const clients = new WeakMap<Socket, { readonly owner: string | undefined; readonly client: ClientBudget }>();

/** Resolves once the member knows the keyspace, or the voters have said that it does not exist. @throws RequestError TOO_FEW_VOTERS */
export async function learnKeyspace(entrance: Entrance, keyspace: string): Promise<void> {
  if (entrance.knows(keyspace)) return;
  const refusal = await new Promise<RequestError | undefined>((resolve) => entrance.refresh(keyspace, resolve));
  if (refusal !== undefined) throw refusal;
}

/**
 * The first step of every request for keys. A write is admitted with the declared length of its body.
 * @param type selects the entry in the table of client requests
 * @param maxBytes the limit for the body, if the route reads one
 * @throws RequestError TOO_FEW_VOTERS, BUSY
 * @throws Problem VALUE_TOO_LARGE
 */
export async function enter(
  env: HttpBindings,
  entrance: Entrance,
  type: MessageType,
  keyspace: string,
  maxBytes?: number,
): Promise<BudgetShare> {
  const { incoming } = env;
  if (!entrance.knows(keyspace)) await learnKeyspace(entrance, keyspace);
  if (maxBytes !== undefined && isDeclaredTooLarge(incoming, maxBytes)) throw tooLarge(maxBytes);
  const client = clientOf(incoming, entrance.admission);
  const share = entrance.admit(client, clientRequest(type).kind, keyspace, declaredBytes(incoming));
  onceEnded(env, () => share.giveBack());
  return share;
}

/**
 * Reads the body of a write after {@link enter}. A body without a declared length is admitted chunk by chunk.
 * @throws RequestError BUSY
 * @throws Problem VALUE_TOO_LARGE, INVALID_BODY
 */
export function readAdmittedBody(
  incoming: IncomingMessage,
  entrance: Entrance,
  share: BudgetShare,
  keyspace: string,
  maxBytes: number,
): Promise<Uint8Array> {
  const isDeclared = incoming.headers['content-length'] !== undefined;
  const onChunk = (bytes: number): void => entrance.admitMore(share, keyspace, bytes);
  return readBoundedBody(incoming, maxBytes, isDeclared ? undefined : onChunk);
}

/**
 * Checks the sender's rights, and runs the handler that a frame with this message would get.
 * @param expected the types of reply that the route handles. Any other is a bug, and fails the request
 * @throws RequestError
 */
export async function ask<Type extends MessageType>(
  entrance: Entrance,
  sender: Sender,
  message: Message,
  expected: readonly Type[],
): Promise<Extract<Message, { readonly type: Type }>> {
  const reply = await new Promise<Message>((answer, refuse) => entrance.serve(message, { answer, refuse, ...sender }));
  if (!expected.some((type) => type === reply.type)) throw new Error(`${message.type} got the reply ${reply.type}`);
  return reply as Extract<Message, { readonly type: Type }>;
}

export function senderOf(incoming: IncomingMessage, dependencies: EntranceDependencies, keyspace: string): Sender {
  const client = clientOf(incoming, dependencies.entrance().admission);
  return { caller: dependencies.callerOf(incoming), client, keyspace, traceparent: traceparentOf(incoming) };
}

function declaredBytes({ headers }: IncomingMessage): number {
  return Number(headers['content-length'] ?? 0);
}

/** Returns the budget of the request's connection. */
function clientOf(incoming: IncomingMessage, admission: Admission): ClientBudget {
  const { socket } = incoming;
  const caller = callerIn(incoming);
  const known = clients.get(socket);
  // Reuse the cached budget of an unauthenticated connection: it depends only on the address, which is fixed and costly to classify.
  if (known !== undefined && caller === undefined) return known.client;
  const owner = budgetOwnerOf(caller, socket.remoteAddress);
  if (known !== undefined && known.owner === owner) return known.client;
  const client = admission.client(owner);
  clients.set(socket, { owner, client });
  return client;
}
