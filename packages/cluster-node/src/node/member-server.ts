/** Serves the requests of members, this one included: checks each request, and passes it to the handler for its type. */
import { type AnswerTo, type Message, type Question, replyTypeOf } from '@kv/wire';
import type { Uses } from '../base/basics.ts';
import type { StateOf } from '../base/member-state.ts';
import type { Range, RecordKey, RequestedKey } from '../base/range.ts';
import { failureIn, type Handler, type InboundRequest, type Reply } from '../cluster/calls/handler.ts';
import type { Service } from '../cluster/service.ts';
import { ownersOnly } from '../cluster/topology/keyspace-settings.ts';
import type { IncomingRanges } from '../replica/ranges/incoming-ranges.ts';
import { notReceivedYet } from '../replica/ranges/range-ownership.ts';
import { refusalOf, type RequestCheckParts } from '../replica/request-checks.ts';
import { overheadBytes } from './clients/admission.ts';
import { ByteBudget } from './clients/byte-budget.ts';

interface MemberServerParts
  extends RequestCheckParts,
    Uses<'clock' | 'counters' | 'options' | 'self' | 'timers' | 'tracer'> {
  readonly services: readonly Service[];
  readonly stateOf: StateOf;
  readonly incomingRanges: IncomingRanges;
}

/** Shorter than anybody waits for an owner before it keeps hints for it. */
const holdMs = 250;

export class MemberServer {
  readonly #parts: MemberServerParts;
  readonly #handlers: ReadonlyMap<string, Handler>;
  /** Of requests that wait, by who asks. */
  readonly #held: ByteBudget;

  constructor(parts: MemberServerParts) {
    const { requestBytes: total } = parts.options;
    this.#parts = parts;
    this.#handlers = new Map(
      parts.services.flatMap(({ handlers = {} }) => Object.entries(handlers) as [string, Handler][]),
    );
    this.#held = new ByteBudget({ total, perClient: total });
  }

  /** `reply` is called at most once, often within the call. */
  serve(asked: InboundRequest, reply: Reply): void {
    const { message, traceparent } = asked;
    const span = traceparent === undefined ? undefined : this.#parts.tracer?.begin(message.type, traceparent);
    if (span === undefined) return this.#judge(asked, reply);
    this.#judge({ ...asked, traceparent: span.traceparent }, (answer) => {
      span.end(failureIn(answer));
      reply(answer);
    });
  }

  isReplyTo(request: Question, reply: Message): boolean {
    if (reply.type !== replyTypeOf(request)) return false;
    return this.#handlers.get(request.type)?.isValidReply?.(reply as AnswerTo<Question>) ?? true;
  }

  /** See {@link Handler.returnsValues}. */
  returnsValues({ type }: Message): boolean {
    return this.#handlers.get(type)?.returnsValues === true;
  }

  #judge(asked: InboundRequest, reply: Reply): void {
    const handler = this.#handlers.get(asked.message.type);
    if (handler === undefined) {
      this.#parts.counters.framesRefused += 1;
      return;
    }
    const refused = handler.requires && refusalOf(this.#parts, asked, handler.requires);
    if (refused === undefined) handler.serve(asked.message, recordKeyOf(asked), reply, asked);
    else if (refused === notReceivedYet) this.#hold(asked, reply);
    else reply(refused);
  }

  /**
   * Until this member has taken the range over, but not so long that whoever asks takes it for slow. Where nobody can stand in for it, a
   * majority may need it: then as long as the request has time, if this member can go on. It is refused at once where too much waits.
   */
  #hold(asked: InboundRequest, reply: Reply): void {
    const { clock, self, timers, incomingRanges } = this.#parts;
    const share = this.#held.client(asked.from ?? self).take(overheadBytes + bytesIn(asked.message));
    if (share === undefined) return reply(notReceivedYet);
    const timer = timers.set(holdMs, () => {
      giveUp();
      share.giveBack();
      // The range may have other owners by now.
      const mayWait = this.#needsOwner(asked) && this.#canTake(recordKeyOf(asked));
      if (mayWait && clock.monotonicMs() < asked.deadline) this.#judge(asked, reply);
      else reply(notReceivedYet);
    });
    const giveUp = incomingRanges.whenTaken(recordKeyOf(asked), () => {
      timer.cancel();
      share.giveBack();
      this.#judge(asked, reply);
    });
  }

  /** Whether it is part of a user's request for which only owners count. Repair comes back by itself. */
  #needsOwner({ keyspaceId, message, isRepair }: InboundRequest): boolean {
    const keyspace = this.#parts.topology().keyspaceById(keyspaceId);
    const isForRepair = isRepair || message.type === 'repair-write';
    const isForUser = !isForRepair && ('key' in message || message.type === 'replica-scan');
    return isForUser && keyspace !== undefined && (!keyspace.sloppy || ownersOnly(keyspace));
  }

  /** False: who has to hand over is down. That may last, and requests that wait take memory here and at who asks. */
  #canTake(range: Range): boolean {
    const { stateOf, topology } = this.#parts;
    const { owners = [], step } = topology().moveOf(range) ?? {};
    const givers = step?.from === undefined ? owners : [step.from];
    return !givers.some((giver) => stateOf(giver) === 'down');
  }
}

/** Only of messages that have one: the fields that a message lacks are not looked at. */
function recordKeyOf({ keyspaceId, epoch, message, deadline, isRepair }: InboundRequest): RequestedKey {
  const { partition, key } = message as Message & Pick<RecordKey, 'partition' | 'key'>;
  const background = isRepair || message.type === 'repair-write' || ('background' in message && message.background);
  return { partition, keyspaceId, key, epoch, deadlineMs: deadline, background, latest: true };
}

/** Of all that a message carries: keys and values above all. */
function bytesIn(part: unknown): number {
  if (part instanceof Uint8Array) return part.length;
  if (typeof part !== 'object' || part === null) return 0;
  const fields: readonly unknown[] = Object.values(part);
  return fields.reduce<number>((sum, field) => sum + bytesIn(field), 0);
}
