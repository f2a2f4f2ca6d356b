/** Runs one operation on a CASPaxos register: it sends the requests to the voters and sets the timers. */
import type { AcceptorReply, RegisterEffect, RegisterOperation, RegisterRequest, RegisterResult } from '@kv/quorum';
import type { Timer, Timers } from '../../base/ports.ts';

export type AskVoter<Value> = (to: string, answered: (reply: AcceptorReply<Value>) => void, failed: () => void) => void;

interface RegisterDriverParts<Value, Result> {
  readonly operation: RegisterOperation<Value, Result>;
  readonly timers: Timers;
  /** Called once for each request. Returns the function that sends this request to one voter. */
  ask(request: RegisterRequest<Value>): AskVoter<Value>;
  done(result: RegisterResult<Value, Result>): void;
}

/** Starts the operation. Returns the function to call when its deadline has passed. */
export function driveRegister<Value, Result>(parts: RegisterDriverParts<Value, Result>): () => void {
  const { operation, timers } = parts;
  let pause: Timer | undefined;
  /** The operation may send one request to some voters later than to the others. */
  const asks = new Map<RegisterRequest<Value>, AskVoter<Value>>();
  const run = (effects: readonly RegisterEffect<Value, Result>[]): void => {
    for (const effect of effects) {
      if (effect.type === 'send') {
        const { to, request } = effect;
        const answered = (reply: AcceptorReply<Value>): void => run(operation.receive(to, request.ballot, reply));
        const ask = asks.getOrInsertComputed(request, () => parts.ask(request));
        ask(to, answered, () => run(operation.fail(to, request.ballot)));
      } else if (effect.type === 'pause') {
        pause = timers.set(effect.milliseconds, () => run(operation.wake(effect.attempt)));
      } else {
        pause?.cancel();
        parts.done(effect.result);
      }
    }
  };
  run(operation.start());
  return () => run(operation.expire());
}
