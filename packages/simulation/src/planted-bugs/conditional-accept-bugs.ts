/** Bugs in conditional accepts. Each leaves out one rule of docs/design/strong-and-siblings.md. */
import {
  accept,
  acceptIfCurrent,
  type AcceptorReply,
  type Ballot,
  type Change,
  compareBallots,
  prepare,
  type RegisterEffect,
  RegisterOperation,
  type RegisterOptions,
  type Voters,
} from '@kv/quorum';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const ignoresBase: PlantedBug = {
  name: 'ignores-base',
  wrong: 'accepts a conditional accept although it has a newer value than the proposer',
  strategies: (defaults) => ({
    ...defaults,
    acceptorStore: (dependencies) => defaults.acceptorStore(dependencies, { prepare, accept, acceptIfCurrent: accept }),
  }),
};

export const acceptsBelowPromise: PlantedBug = {
  name: 'accepts-below-promise',
  wrong: 'accepts a conditional accept although it has promised a higher ballot',
  strategies: (defaults) => ({
    ...defaults,
    acceptorStore: (dependencies) =>
      defaults.acceptorStore(dependencies, {
        prepare,
        accept,
        acceptIfCurrent: (state, ...rest) => acceptIfCurrent({ ...state, promised: state.accepted?.ballot }, ...rest),
      }),
  }),
};

/** An operation that remembers its own voter, for the bugs below. */
class OpenOperation<Value, Result> extends RegisterOperation<Value, Result> {
  protected readonly own: string | undefined;

  constructor(
    voters: Voters,
    change: (current: Value | undefined) => Change<Value, Result>,
    options: RegisterOptions<Value>,
  ) {
    super(voters, change, options);
    this.own = options.own;
  }
}

function proposingWith(Operation: typeof OpenOperation): NonNullable<PlantedBug['strategies']> {
  return (defaults) => ({ ...defaults, registerOperation: (...given) => new Operation(...given) });
}

function isConditional<Value, Result>(
  effect: RegisterEffect<Value, Result> | undefined,
): effect is Extract<RegisterEffect<Value, Result>, { type: 'send' }> {
  return effect?.type === 'send' && effect.request.type === 'accept' && effect.request.base !== undefined;
}

class AcceptsFirst<Value, Result> extends OpenOperation<Value, Result> {
  override receive(voter: string, ballot: Ballot, reply: AcceptorReply<Value>): RegisterEffect<Value, Result>[] {
    const effects = super.receive(voter, ballot, reply);
    const [first] = effects;
    if (!isConditional(first)) return effects;
    return first.to === this.own ? [] : [...effects, { ...first, to: voter }];
  }
}

export const acceptsOwnValueFirst: PlantedBug = {
  name: 'accepts-own-value-first',
  wrong: 'stores its own conditional accept before another owner has accepted it',
  strategies: proposingWith(AcceptsFirst),
};

class KeepsBallot<Value, Result> extends OpenOperation<Value, Result> {
  /** The ballot of the conditional accept, and the ballot of the next attempt, which the voters never see. */
  #first: Ballot | undefined;
  #second: Ballot | undefined;

  override receive(voter: string, ballot: Ballot, reply: AcceptorReply<Value>): RegisterEffect<Value, Result>[] {
    const effects = super.receive(voter, this.#meant(ballot), reply);
    if (isConditional(effects[0])) this.#first = ballot;
    const first = this.#first;
    if (first === undefined || isConditional(effects[0])) return effects;
    return effects.map((effect) => {
      if (effect.type !== 'send') return effect;
      this.#second ??= effect.request.ballot;
      return { ...effect, request: { ...effect.request, ballot: first } };
    });
  }

  override fail(voter: string, ballot: Ballot): RegisterEffect<Value, Result>[] {
    return super.fail(voter, this.#meant(ballot));
  }

  override wake(attempt: number): RegisterEffect<Value, Result>[] {
    this.#first = undefined;
    return super.wake(attempt);
  }

  #meant(ballot: Ballot): Ballot {
    const isFirst = this.#first !== undefined && compareBallots(ballot, this.#first) === 0;
    return isFirst ? (this.#second ?? ballot) : ballot;
  }
}

export const keepsRefusedBallot: PlantedBug = {
  name: 'keeps-refused-ballot',
  wrong: 'prepares with the same ballot after an owner has refused a conditional accept',
  strategies: proposingWith(KeepsBallot),
};
