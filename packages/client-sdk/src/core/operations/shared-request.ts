/**
 * Sends the waiting writes of one strong key as one request, which the key's owners apply in order. The request belongs
 * to no caller: it runs while any of them waits, and each leaves at its own timeout or signal.
 *
 * A write keeps its stamp as long as a node may have applied it, so it applies at most once.
 */
import type { Change, Message } from '@kv/wire';
import { CallContext } from '../routing/call-context.ts';
import { type QueuePorts, QueueWait } from '../routing/queue-wait.ts';
import {
  type Request,
  type RequestHistory,
  type RequestProgress,
  type Sharing,
  timeoutError,
  type Verdict,
  writeError,
} from '../routing/request.ts';
import { KvError } from '../values/errors.ts';
import type { NameOf } from '../values/receipt.ts';
import { type ChangeAnswer, changeRepliesIn, changes } from './change.ts';
import { versionBelow } from './write-order.ts';

export type RunRequest = <Result>(request: Request<Result>, call: CallContext) => Promise<Result>;

interface Caller {
  readonly call: CallContext;
  /** The request that the write would make alone. */
  readonly request: Request<ChangeAnswer>;
  readonly resolve: (answer: ChangeAnswer) => void;
  readonly reject: (error: unknown) => void;
  readonly wait: QueueWait;
}

const unsent: RequestHistory = { isInDoubt: false, last: undefined, isWaitingToSend: false };

/** One change in a request. It has several callers if they made blind writes: then only the last write is sent. */
export class SharedChange {
  /** The callers that still wait, in call order. */
  readonly callers: Set<Caller> = new Set();
  /** The write in the latest message. Its caller may have left since. */
  sent: { readonly caller: Caller; readonly message: Change } | undefined;
  /** The latest request that had this change. */
  request: SharedRequest | undefined;

  get history(): RequestHistory {
    return this.request?.progress.history ?? unsent;
  }

  get last(): Caller {
    return [...this.callers].at(-1) as Caller;
  }

  /** Resolves with the answer to this write. The call's timeout and signal end only this promise. */
  add(call: CallContext, request: Request<ChangeAnswer>, ports: QueuePorts): Promise<ChangeAnswer> {
    return new Promise((resolve, reject) => {
      const history = (): RequestHistory =>
        this.sent?.caller === caller ? this.history : { ...this.history, isInDoubt: false };
      const over = (error?: KvError): void => {
        this.callers.delete(caller);
        if (error === undefined) return;
        reject(writeError(error, history()));
        this.request?.callerLeft();
      };
      const late = (): KvError => timeoutError(call.timeoutMs, history());
      // As in a request of its own, a default timeout pauses only while the request waits.
      const whileWaiting = (at: number): number => Math.min(at, this.request?.progress.waitedUntil ?? at);
      const ownPorts = {
        ...ports,
        heardAt: () => whileWaiting(ports.heardAt()),
        settledAt: () => whileWaiting(ports.settledAt()),
      };
      const caller = {
        call,
        request,
        resolve,
        reject,
        wait: new QueueWait(ownPorts, { call, neededMs: 0, late, over }),
      };
      this.callers.add(caller);
    });
  }

  /** A skipped write counts as made just before the write that was sent. Blind writes have no conflicts. */
  resolve(answer: ChangeAnswer): void {
    const skipped = [...this.callers].filter((caller) => caller !== this.sent?.caller);
    for (const [index, caller] of [...this.callers].entries()) {
      const distance = skipped.length - index;
      caller.wait.enter();
      const isSent = distance === 0 || answer.outcome !== 'applied';
      caller.resolve(isSent ? answer : { ...answer, version: versionBelow(answer.version, distance) });
    }
  }

  /** The write before the refused one takes its place, unless a node may have applied the refused one. */
  refuseSent(error: unknown): void {
    this.reject(error, this.sent === undefined || this.history.isInDoubt ? undefined : [this.sent.caller]);
  }

  /** @param callers default: all */
  reject(error: unknown, callers: readonly Caller[] = [...this.callers]): void {
    const isInDoubt = error instanceof KvError && error.outcome === 'unknown';
    for (const caller of callers) {
      caller.wait.enter();
      caller.reject(isInDoubt && caller !== this.sent?.caller ? skippedError(error) : error);
    }
  }
}

/** Resolves when all callers have their outcomes. Never rejects. */
export async function sendTogether(all: readonly SharedChange[], run: RunRequest, ports: QueuePorts): Promise<void> {
  for (let open = withCallers(all); open.length > 0; open = withCallers(open)) {
    const request = new SharedRequest(open);
    try {
      await run(request, request.callAt(ports.clock.monotonicMs()));
    } catch (error) {
      for (const change of withCallers(open)) {
        if (!mayConcernOneWrite(error)) change.reject(error);
        else if (request.isDivisible) await sendTogether([change], run, ports);
        else change.refuseSent(error);
      }
    }
  }
}

function withCallers(changes: readonly SharedChange[]): SharedChange[] {
  return changes.filter(({ callers }) => callers.size > 0);
}

/** A node refuses a whole request for one write's permission or size. A full disk still takes a deletion. */
function mayConcernOneWrite(error: unknown): boolean {
  const cause = error instanceof KvError && error.code === 'WRITE_UNKNOWN' ? error.cause : error;
  return cause instanceof KvError && (!cause.retryable || cause.code === 'DISK_FULL');
}

/** One request of the driver, with all its attempts. It settles each change as soon as a reply decides it. */
class SharedRequest implements Request<void>, Sharing {
  readonly kind = 'write';
  readonly to: Request<void>['to'];
  readonly bytes: number;
  readonly sharing: Sharing = this;
  readonly beginsInDoubt: boolean;
  isOutdated = false;
  progress: RequestProgress;
  /** In the order of the latest message. */
  #changes: readonly SharedChange[];
  readonly #unwanted = new AbortController();

  constructor(changes: readonly SharedChange[]) {
    const isInDoubt = changes.some(({ history }) => history.isInDoubt);
    const requests = changes.map(({ last }) => last.request);
    this.#changes = changes;
    this.to = (requests.at(-1) as Request<ChangeAnswer>).to;
    this.bytes = requests.reduce((sum, { bytes }) => sum + bytes, 0);
    this.beginsInDoubt = isInDoubt;
    this.progress = { history: { ...unsent, isInDoubt }, waitedUntil: Infinity };
    for (const change of changes) change.request = this;
  }

  get isDivisible(): boolean {
    return this.#changes.length > 1;
  }

  /** Returns a context that lasts as long as the most patient caller. Nodes continue the first trace. */
  callAt(now: number): CallContext {
    const calls = this.#changes.flatMap(({ callers }) => [...callers].map(({ call }) => call));
    const leftMs = ({ deadline, hasOwnTimeout, timeoutMs }: CallContext): number =>
      Math.ceil(Math.max(deadline - now, hasOwnTimeout ? 0 : timeoutMs));
    const longestMs = calls.reduce((longest, call) => Math.max(longest, leftMs(call)), 0);
    const timeoutMs = calls.every(({ hasOwnTimeout }) => hasOwnTimeout) ? longestMs : undefined;
    const traceparent = calls.find((call) => call.traceparent !== undefined)?.traceparent;
    return new CallContext(now, { timeoutMs, signal: this.#unwanted.signal }, longestMs, traceparent);
  }

  callerLeft(): void {
    this.isOutdated = true;
    if (withCallers(this.#changes).length === 0) this.#unwanted.abort();
  }

  message(): Message {
    this.isOutdated = false;
    this.#changes = withCallers(this.#changes);
    const messages = this.#changes.map((change) => {
      const { last } = change;
      if (!this.beginsInDoubt || !change.sent)
        change.sent = { caller: last, message: last.request.message() as Change };
      return change.sent.message as Required<Change>;
    });
    const [first] = messages as [Change];
    return this.isDivisible ? { type: 'ordered-changes', key: first.key, changes: messages } : first;
  }

  judge(message: Message, nameOf: NameOf): Verdict<void> {
    const verdicts = changeRepliesIn(message, this.#changes.length).map((reply) => changes.judge(reply, nameOf));
    const lastDecided = verdicts.findLastIndex(({ type }) => type === 'settled');
    let open: Verdict<never> | undefined;
    let observed: ChangeAnswer['version'];
    for (const [index, verdict] of verdicts.entries()) {
      const change = this.#changes[index] as SharedChange;
      if (verdict.type === 'settled') {
        change.resolve(verdict.result);
        observed = verdict.observed ?? observed;
      } else if (index < lastDecided) {
        // A later change was made, so this one was too. But the key has forgotten its outcome.
        change.reject(writeError(verdict.error, { ...unsent, isInDoubt: true }));
      } else if (change.callers.size > 0) open ??= verdict;
    }
    if (open === undefined) return { type: 'settled', result: undefined, observed };
    this.isOutdated ||= lastDecided >= 0;
    const isForFullDisk = open.type === 'try-again' && open.harmless && open.error.code === 'DISK_FULL';
    return isForFullDisk && this.isDivisible && 'error' in open ? { type: 'refused', error: open.error } : open;
  }
}

function skippedError(cause: KvError): KvError {
  return new KvError('REFUSED', 'a later write to the key may have happened, so the request was not sent', { cause });
}
