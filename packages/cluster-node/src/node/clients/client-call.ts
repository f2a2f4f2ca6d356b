/** The context of a client's request, and the options that a handler derives from that context and the message. */
import type { ConflictRule, Message } from '@kv/wire';
import { unpackQuorum } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { RequestOptions } from '../../base/requests.ts';
import type { KeyspaceChangeParts } from '../../cluster/consensus/topology-service.ts';
import type { AddressBook } from '../../cluster/membership/address-book.ts';
import { levelOf } from '../../cluster/topology/client-view.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { AtomicCoordinator } from '../../coordinator/atomic/atomic-coordinator.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import type { Scanner } from '../../coordinator/scan/page-scan.ts';
import type { AccessControl, Caller } from '../../services/access/access-control.ts';
import type { CaughtUp } from '../../services/anti-entropy/caught-up.ts';
import type { ClientBudget } from './byte-budget.ts';

/** The name of a keyspace, or its id. The id 0 stands for a request that has no keyspace. */
export type KeyspaceRef = string | number;

/** One request of a client, without its message. The handler calls `answer` or `refuse` once, or throws a RequestError. */
export interface ClientCall {
  /** Undefined if the caller may do everything. */
  readonly caller: Caller | undefined;
  readonly client: ClientBudget;
  readonly keyspace: KeyspaceRef;
  /** The epoch in which the client planned the request. Default: the current one. */
  readonly epoch?: number | undefined;
  readonly timeoutMs?: number | undefined;
  /** The longest wait before the request starts. Default: half of its timeout. */
  readonly maxWaitMs?: number | undefined;
  /** The parent span for the requests to other members. */
  readonly traceparent?: string | undefined;
  /** See {@link RequestOptions.arrivedAt}. */
  readonly arrivedAt?: number | undefined;
  /** See {@link RequestOptions.canFailOver}. */
  readonly canFailOver?: boolean | undefined;
  /** True for a part of a page, which has had its turn in the work queue. See {@link RequestOptions.isPaged}. */
  readonly isPaged?: boolean | undefined;
  /** The value codecs that the client's hello names. Default: none. */
  readonly codecs?: readonly number[] | undefined;
  /** The release that the client's hello names. */
  readonly release?: number | undefined;
  readonly answer: (reply: Message) => void;
  readonly refuse: Refused;
}

/** The parts of a member that the handlers use. */
export interface HandlerParts extends KeyspaceChangeParts, Uses<'codec' | 'framePool' | 'log' | 'options'> {
  readonly access: AccessControl;
  readonly addresses: AddressBook;
  readonly atomic: AtomicCoordinator;
  readonly caughtUp: Pick<CaughtUp, 'stage'>;
  readonly coordinator: Coordinator;
  readonly scanner: Scanner;
  readonly topology: () => PlacedTopology;
}

/** The quorum of a message, as `packQuorum` encodes it. */
interface Quorum {
  readonly r?: number | undefined;
  readonly w?: number | undefined;
}

/** A request has a `level` or a number of replicas, never both. */
type CallOptions = Omit<RequestOptions, 'key'> & Quorum;

type MessageOptions = Quorum & Partial<Pick<RequestOptions, 'key' | 'sloppy'>>;

/**
 * Returns the options of a request in a new object, which is the whole request of a get. Keyspaces with
 * siblings have their own messages, so that only a client that understands siblings can use them.
 * @param conflict the rule that the keyspace must have
 * @throws RequestError UNKNOWN_KEYSPACE, NOT_SUPPORTED
 */
export function optionsOf<Given extends MessageOptions>(
  call: ClientCall,
  topology: PlacedTopology,
  { key, r, w, sloppy }: Given,
  conflict: ConflictRule = 'last-write-wins',
): CallOptions & { readonly key: Given['key'] } {
  const keyspace = knownKeyspace(topology, call.keyspace);
  const { name, conflict: rule, mode } = keyspace;
  if (rule !== conflict) {
    const [has, needed] = conflict === 'siblings' ? ['no siblings', 'without'] : ['siblings', 'with'];
    const text = `keyspace ${name} has ${has}: send the requests for keyspaces ${needed} siblings`;
    throw new RequestError('NOT_SUPPORTED', text);
  }
  const { epoch = topology.epoch, timeoutMs, traceparent, arrivedAt, canFailOver, isPaged } = call;
  const number = r ?? w;
  const quorum = number === undefined || mode === 'strong' ? undefined : unpackQuorum(number);
  const level = quorum && (quorum.level ?? levelOf(quorum.number, epoch, keyspace, topology.state));
  const { tenant } = call.client;
  return {
    keyspace: name,
    key: key as Given['key'],
    sloppy,
    timeoutMs,
    level,
    r: level === undefined ? r : undefined,
    w: level === undefined ? w : undefined,
    traceparent,
    tenant,
    arrivedAt,
    canFailOver,
    isPaged,
  };
}

/**
 * Copies the message into a request for the coordinator. The frequent requests avoid this copy.
 * @throws like {@link optionsOf}
 */
export function requestOf<Fields extends object>(
  message: Fields,
  call: ClientCall,
  topology: PlacedTopology,
  conflict?: ConflictRule,
): Fields & CallOptions {
  const options = optionsOf<MessageOptions>(call, topology, message, conflict);
  return { ...options, ...message, r: options.r, w: options.w };
}

/** Returns the quorum of a message, as `packQuorum` encodes it. */
export function quorumIn(message: object): number | undefined {
  const { r, w } = message as Quorum;
  return r ?? w;
}
