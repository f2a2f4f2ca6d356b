/**
 * Serves the frames of clients. Each request passes the entrance and goes to the coordinator, and its result returns as
 * one frame.
 */
import {
  type ConflictRule,
  encodeFoundSiblings,
  encodeRecordMeta,
  encodeTraced,
  type FoundSiblings,
  type FrameHeader,
  type Get,
  type Message,
  type ScannedEntry,
  type TracedFrame,
  unpackQuorum,
  valueCodecs,
} from '@kv/wire';
import { lockContentType } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { maxTimeoutMs } from '../../base/options.ts';
import { plainRecord } from '../../base/record.ts';
import { refusal } from '../../base/refusals.ts';
import type { FoundValue, GetResult, PutResult, RequestOptions } from '../../base/requests.ts';
import { failureIn } from '../../cluster/calls/handler.ts';
import type { TopologyChangeResult } from '../../cluster/consensus/topology-changer.ts';
import { changeKeyspaces, type KeyspaceChangeParts } from '../../cluster/consensus/topology-service.ts';
import type { AddressBook } from '../../cluster/membership/address-book.ts';
import { clientView, clientViewWithSpread, levelOf } from '../../cluster/topology/client-view.ts';
import { checkName } from '../../cluster/topology/renames.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { AtomicCoordinator } from '../../coordinator/atomic/atomic-coordinator.ts';
import { atomicReadReply } from '../../coordinator/atomic/atomic-request.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import type { StoredReadResult } from '../../coordinator/request/read-driver.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import type { PageResult, Scanner } from '../../coordinator/scan/page-scan.ts';
import type { PageEntry } from '../../coordinator/scan/scan-entry.ts';
import type { ScannedValue } from '../../coordinator/scan/scan-request.ts';
import { changeReply, changeRequest, checkPlain } from '../../coordinator/strong/change-messages.ts';
import type { AccessControl, Caller } from '../../services/access/access-control.ts';
import { overheadBytes } from './admission.ts';
import type { BudgetShare, ClientBudget } from './byte-budget.ts';
import type { Entrance, RequestKind } from './entrance.ts';
import type { WatchEntrance } from './watch-entrance.ts';

/** Sends an answer to a client, and calls `left` once the answer has left this process or was discarded. */
export type Reply = (frame: Uint8Array, left: () => void) => void;

/** A message that is not listed here holds too little memory to count. */
const kinds: ReadonlyMap<Message['type'], RequestKind> = new Map([
  ['get', 'read'],
  ['get-siblings', 'read'],
  ['put', 'write'],
  ['delete', 'write'],
  ['change', 'write'],
  ['put-sibling', 'write'],
  ['atomic-change', 'write'],
  ['atomic-read', 'read'],
  ['scan', 'scan'],
  ['watch', 'poll'],
  ['changes', 'poll'],
  ['topology-request', 'topology'],
]);

/** A header with the parent span for the requests to other members, and with the tenant of its connection. */
type TracedHeader = Omit<FrameHeader, 'operationId' | 'stamp'> & Pick<RequestOptions, 'traceparent'>;

interface ClientServerParts
  extends KeyspaceChangeParts,
    Uses<'codec' | 'counters' | 'framePool' | 'options' | 'tracer'> {
  readonly access: AccessControl;
  readonly addresses: AddressBook;
  readonly atomic: AtomicCoordinator;
  readonly coordinator: Coordinator;
  readonly scanner: Scanner;
  readonly topology: () => PlacedTopology;
}

export class ClientServer {
  readonly #parts: ClientServerParts;
  readonly #entrance: Entrance;
  readonly #watches: WatchEntrance;

  constructor(parts: ClientServerParts, entrance: Entrance, watches: WatchEntrance) {
    this.#parts = parts;
    this.#entrance = entrance;
    this.#watches = watches;
  }

  /** @param bytes the size of the frame */
  serve(
    { header, message, traceparent }: TracedFrame,
    bytes: number,
    reply: Reply,
    client: ClientBudget,
    caller?: Caller,
  ): void {
    const entrance = this.#entrance;
    const kind = kinds.get(message.type);
    const keys = message.type === 'atomic-read' ? Math.max(1, message.keys.length) : 1;
    let share: BudgetShare | undefined;
    const span = traceparent === undefined ? undefined : this.#parts.tracer?.begin(message.type, traceparent);
    const send = (frame: Uint8Array, failure: string | undefined): void => {
      span?.end(failure);
      reply(frame, () => share?.giveBack());
    };
    const refuse = (error: unknown): void => {
      if (!(error instanceof RequestError)) throw error;
      this.#parts.counters.requestsRefused += 1;
      const frame = this.#encode(header, refusal(error.code, error.message));
      share?.force(overheadBytes + frame.length);
      send(frame, error.code);
    };
    const answer = (answered: Message): void => {
      const frame = this.#encode(header, answered);
      const busy = share && this.#account(share, kind, frame.length, keys);
      if (busy === undefined) send(frame, span && failureIn(answered));
      else refuse(busy);
    };
    try {
      if (kind !== undefined) share = entrance.admit(client, kind, header.keyspaceId, bytes);
      if (share !== undefined) entrance.admission.moreReads(share, keys - 1);
    } catch (error) {
      return refuse(error);
    }
    const handle = (): void => {
      try {
        checkName(this.#parts.topology().state, header.keyspaceId, header.epoch);
        entrance.authorize(caller, header.keyspaceId, message);
        const { epoch, keyspaceId, deadlineMs } = header;
        const parent = span?.traceparent ?? traceparent;
        const traced = { epoch, keyspaceId, deadlineMs, traceparent: parent, tenant: client.tenant };
        this.#handle(traced, message, answer, refuse, caller, client);
      } catch (error) {
        refuse(error);
      }
    };
    if (entrance.knows(header.keyspaceId) && !this.#isBehind(header, message)) return handle();
    entrance.refresh(header.keyspaceId, (error) => (error === undefined ? handle() : refuse(error)));
  }

  /** True if the client has a newer topology that matters: a quorum depends on the replica count, and a lock waits after a rename. */
  #isBehind({ epoch }: FrameHeader, message: Message): boolean {
    if (epoch <= this.#parts.topology().epoch) return false;
    if (message.type === 'change') return message.to.type === 'put' && message.to.contentType === lockContentType;
    return unpackQuorum(numberIn(message) ?? 1).number > 1;
  }

  /**
   * Resizes the share to the answer. The result of a write must be sent, but that of a read is dropped if there is no
   * room.
   */
  #account(share: BudgetShare, kind: RequestKind | undefined, bytes: number, keys: number): RequestError | undefined {
    if (kind === 'read') return this.#entrance.admission.brought(share, bytes, keys);
    share.force(overheadBytes + bytes);
    return undefined;
  }

  #handle(
    header: TracedHeader,
    message: Message,
    answer: (message: Message) => void,
    refuse: Refused,
    caller: Caller | undefined,
    client: ClientBudget,
  ): void {
    const { atomic, coordinator, scanner, access } = this.#parts;
    const wrote = (result: PutResult): void => answer({ type: 'write-reply', ...result });
    switch (message.type) {
      case 'get': {
        const done = (result: StoredReadResult, nowMs: number): void => answer(this.#readReply(message, result, nowMs));
        const { key, r, sloppy } = message;
        const { keyspace, timeoutMs, number, level, traceparent, tenant } = this.#optionsOf(header, r);
        const request = { key, r: number, sloppy, level, keyspace, timeoutMs, traceparent, tenant };
        return coordinator.getStored(request, done, refuse);
      }
      case 'put': {
        checkPlain(message);
        const { key, version, contentType, value, ttlMs, deadline, sloppy } = message;
        const { keyspace, timeoutMs, number: w, level, traceparent, tenant } = this.#optionsOf(header, message.w);
        return coordinator.put(
          {
            keyspace,
            key,
            version,
            contentType,
            value,
            ttlMs,
            deadline,
            w,
            level,
            sloppy,
            timeoutMs,
            traceparent,
            tenant,
          },
          wrote,
          refuse,
        );
      }
      case 'delete':
        return coordinator.delete(this.#requestOf(header, message), wrote, refuse);
      case 'scan': {
        const { type: _, siblings = false, ...request } = message;
        const conflict = siblings
          ? knownKeyspace(this.#parts.topology(), header.keyspaceId).conflict
          : 'last-write-wins';
        return scanner.page(
          this.#requestOf(header, request, conflict),
          (result) => answer(scanReply(result)),
          this.#parts.framePool,
        );
      }
      case 'change': {
        const { keyspace, timeoutMs, traceparent, tenant } = this.#optionsOf(header, undefined);
        const request = changeRequest(message, { keyspace, key: message.key, timeoutMs, traceparent, tenant });
        return coordinator.change(request, (result) => answer(changeReply(result, message.wantCurrent)), refuse);
      }
      case 'atomic-change':
        return atomic.change(
          this.#requestOf(header, message),
          (result) => answer({ ...result, type: 'atomic-change-reply' }),
          refuse,
        );
      case 'atomic-read':
        return atomic.read(this.#requestOf(header, message), (result) => answer(atomicReadReply(result)), refuse);
      case 'get-siblings': {
        const done = (result: GetResult): void => answer(siblingsReply(result, message.deadlines === true));
        return coordinator.get(this.#requestOf(header, message, 'siblings'), done, refuse);
      }
      case 'put-sibling': {
        const { content, expiry, ...request } = this.#requestOf(header, message, 'siblings');
        if (content === undefined) return coordinator.delete(request, wrote, refuse);
        checkPlain(content);
        const { contentType, value } = content;
        return coordinator.put({ contentType, value, ...expiry, ...request }, wrote, refuse);
      }
      case 'watch':
        return this.#watches.keys(
          { caller, client, keyspace: header.keyspaceId, epoch: header.epoch },
          message,
          answer,
          refuse,
        );
      case 'changes':
        return this.#watches.changes(
          { caller, client, keyspace: header.keyspaceId, epoch: header.epoch },
          message,
          answer,
          refuse,
        );
      case 'topology-request': {
        const view = message.spread === true ? clientViewWithSpread : clientView;
        const state = this.#parts.addresses.forClients(this.#parts.topology().state);
        return answer({ type: 'topology', ...view(state), journals: message.journals ? state.journals : undefined });
      }
      case 'change-keyspace': {
        const { id, change } = message;
        // No request may take longer, and a timer of more than 2^31 - 1 ms would fire at once.
        const timeoutMs = Math.min(header.deadlineMs || this.#parts.options.requestTimeoutMs, maxTimeoutMs);
        return changeKeyspaces(this.#parts, { id, change, timeoutMs }, (result) => {
          const { outcome } = result;
          if (caller !== undefined) access.note(caller, `${change.kind} keyspace ${change.name}`, { outcome });
          answer(keyspaceReply(result, this.#parts));
        });
      }
      default:
        throw new RequestError('NOT_SUPPORTED', `a client may not send ${message.type}`);
    }
  }

  /**
   * Copies the message into a request for its keyspace. The frequent requests avoid this copy. @throws like
   * `#optionsOf`
   */
  #requestOf<Fields extends object>(
    header: TracedHeader,
    message: Fields,
    conflict: ConflictRule = 'last-write-wins',
  ): Fields & Pick<RequestOptions, 'keyspace' | 'timeoutMs' | 'traceparent' | 'tenant'> {
    const { keyspace, timeoutMs, level, traceparent, tenant } = this.#optionsOf(header, numberIn(message), conflict);
    if (level === undefined) return { keyspace, timeoutMs, traceparent, tenant, ...message };
    return { level, keyspace, timeoutMs, traceparent, tenant, ...noNumbers, ...message, ...noNumbers };
  }

  /**
   * Returns the options of a request, which never have both a `level` and a `number`. Keyspaces with siblings have
   * their own messages, so that only a client that understands siblings can use them.
   * @param number the quorum, as `packQuorum` encodes it
   * @throws RequestError UNKNOWN_KEYSPACE, NOT_SUPPORTED
   */
  #optionsOf(header: TracedHeader, number: number | undefined, conflict: ConflictRule = 'last-write-wins') {
    const keyspace = knownKeyspace(this.#parts.topology(), header.keyspaceId);
    const { name, conflict: rule, mode } = keyspace;
    if (rule !== conflict) {
      const [has, needed] = conflict === 'siblings' ? ['no siblings', 'without'] : ['siblings', 'with'];
      const text = `keyspace ${name} has ${has}: send the requests for keyspaces ${needed} siblings`;
      throw new RequestError('NOT_SUPPORTED', text);
    }
    const timeoutMs = header.deadlineMs === 0 ? undefined : header.deadlineMs;
    const quorum = number === undefined || mode === 'strong' ? undefined : unpackQuorum(number);
    const level =
      quorum && (quorum.level ?? levelOf(quorum.number, header.epoch, keyspace, this.#parts.topology().state));
    const { traceparent, tenant } = header;
    return { keyspace: name, timeoutMs, level, number: level === undefined ? number : undefined, traceparent, tenant };
  }

  #readReply({ want }: Get, result: StoredReadResult, nowMs: number): Message {
    const { receipt, outcome } = result;
    if (outcome === 'absent') return { type: 'get-reply', found: 'absent', receipt };
    if (outcome !== 'found') return { type: 'read-failed', outcome, receipt };
    const record = plainRecord(result.value, this.#parts.codec, nowMs, this.#parts.framePool);
    if (record === undefined) return { type: 'get-reply', found: 'absent', meta: result.value.meta, receipt };
    const { meta, value } = record;
    if (want !== 'value') return { type: 'get-reply', found: 'found', meta, receipt };
    return { type: 'get-reply', found: 'found', meta, value, receipt };
  }

  #encode({ operationId, keyspaceId }: FrameHeader, message: Message): Uint8Array {
    const { clocks, topology, ready, framePool } = this.#parts;
    const { stamp, deadlineMs } = clocks.headerForClients(ready());
    const header = { operationId, keyspaceId, epoch: topology().epoch, deadlineMs, stamp };
    const frame = encodeTraced(header, message, undefined, framePool);
    // These values were decompressed for this frame alone.
    if (message.type === 'scan-reply') for (const { value } of message.entries) framePool?.give(value ?? noBytes);
    else if (message.type === 'get-reply' && message.found === 'found') framePool?.give(message.value ?? noBytes);
    return frame;
  }
}

/** Returns the quorum of a message, as `packQuorum` encodes it. */
function numberIn(message: object): number | undefined {
  const { r, w } = message as { readonly r?: number; readonly w?: number };
  return r ?? w;
}

function keyspaceReply(result: TopologyChangeResult, { addresses }: ClientServerParts): Message {
  if (result.outcome === 'refused') return refusal(result.error.code, result.error.message);
  if (result.outcome === 'changed') {
    const { behind } = result;
    const topology = clientView(addresses.forClients(result.topology));
    return behind.length === 0 ? { type: 'topology', ...topology } : { type: 'topology-behind', topology, behind };
  }
  if (result.outcome === 'unavailable') {
    return refusal('TOO_FEW_VOTERS', 'too few voters can be reached; nothing was changed: start a majority of them');
  }
  const found = 'the change may have been made, or may still be made';
  return refusal('CHANGE_UNKNOWN', `${found}: look at the keyspaces to find out`);
}

function scanReply(result: PageResult): Message {
  if (result.outcome !== 'page') return { type: 'read-failed', outcome: result.outcome, receipt: result.receipt };
  const { entries, cursor } = result;
  return { type: 'scan-reply', entries: entries.map(scannedEntry), ...(cursor !== undefined && { cursor }) };
}

function scannedEntry(entry: PageEntry): ScannedEntry {
  if ('meta' in entry) return entry;
  const { key, version, contentType, length: rawLength, deadline, siblings, context } = entry;
  const meta = encodeRecordMeta({ kind: 'value', version, codec: valueCodecs.plain, rawLength, contentType, deadline });
  const value = siblings === undefined ? entry.value : encodeFoundSiblings(foundSiblings(siblings, context, true));
  return value === undefined ? { key, meta } : { key, meta, value };
}

function siblingsReply(result: GetResult, deadlines: boolean): Message {
  const { receipt } = result;
  if (result.outcome === 'absent') {
    const { version, context } = result;
    return { type: 'siblings', siblings: [], ...(version && { version }), ...(context && { context }), receipt };
  }
  if (result.outcome !== 'found' && result.outcome !== 'siblings') {
    return { type: 'read-failed', outcome: result.outcome, receipt };
  }
  const siblings = result.outcome === 'found' ? [result] : result.siblings;
  return { type: 'siblings', ...foundSiblings(siblings, result.context, deadlines), receipt };
}

function foundSiblings(
  siblings: readonly (Pick<FoundValue, 'version' | 'contentType' | 'deadline'> & Partial<ScannedValue>)[],
  context: Uint8Array | undefined,
  deadlines: boolean,
): FoundSiblings {
  const hasDeadlines = deadlines && siblings.some(({ deadline }) => deadline !== undefined);
  return {
    siblings: siblings.map(({ version, contentType, value = noBytes, length: rawLength = value.length }) => {
      return { version, contentType, codec: valueCodecs.plain, rawLength, value };
    }),
    ...(context && { context }),
    ...(hasDeadlines && { deadlines: siblings.map(({ deadline = 0 }) => deadline) }),
  };
}

const noBytes = new Uint8Array(0);

/** Also spread before the message: a field that is new after a spread gives each object its own hidden class. */
const noNumbers = { r: undefined, w: undefined };
