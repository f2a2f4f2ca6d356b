/**
 * A test register made of real acceptors and operations. It holds a counter that each operation increments or reads. A seeded
 * generator makes the network reorder, duplicate, lose and refuse messages.
 */
import {
  accept,
  type Accepted,
  acceptIfCurrent,
  type AcceptorReply,
  type AcceptorState,
  emptyAcceptor,
  prepare,
} from '../register/acceptor.ts';
import { noOperations, type OperationMemory, recall, remember } from '../register/operation-memory.ts';
import {
  type Change,
  type RegisterEffect,
  RegisterOperation,
  type RegisterRequest,
} from '../register/register-operation.ts';
import { RegisterRead, type RegisterReadEffect, type RegisterView } from '../register/register-read.ts';
import type { Voters } from '../register/voters.ts';
import type { Version } from '../versions/version.ts';

export interface Counter {
  readonly count: number;
  readonly memory: OperationMemory<number>;
}

/** One operation as its client saw it, timed in steps of the run. */
export interface Observation {
  readonly kind: 'add' | 'read';
  readonly id: Version;
  readonly began: number;
  ended: number;
  outcome: 'done' | 'unavailable' | 'unknown' | 'pending';
  /** The counter's value after this operation's addition, or the value that the operation read. */
  count: number;
}

export interface RegisterRunOptions {
  readonly voters: Voters;
  readonly operations: number;
  /** Chance that a message is lost, delivered twice, or refused. */
  readonly trouble: number;
  readonly random: { next(): number };
  /**
   * The number of long-lived proposers, which pass each result as `last` to their next operation. Default 0: each operation has
   * a new proposer.
   */
  readonly steady?: number;
  /** The share of operations whose proposer is one of the voters. Default 0. */
  readonly ownShare?: number;
  /** The rule for conditional accepts; default: `acceptIfCurrent`. */
  readonly conditionalRule?: typeof acceptIfCurrent;
  /** The change that an operation makes to the counter; default: `addOnce`. */
  readonly change?: (id: Version) => (current: Counter | undefined) => Change<Counter, number>;
}

/** Returns a change that adds one, unless the operation with this id has already been applied. */
export function addOnce(id: Version): (current: Counter | undefined) => Change<Counter, number> {
  return (current = { count: 0, memory: noOperations }) => {
    const known = recall(current.memory, id);
    if (known.kind === 'done') return { result: known.result };
    if (known.kind === 'forgotten') return { result: Number.NaN };
    const count = current.count + 1;
    return { next: { count, memory: remember(current.memory, id, count, 64) }, result: count };
  };
}

interface Steady {
  readonly waiting: (() => void)[];
  isBusy: boolean;
  last: Accepted<Counter> | undefined;
}

export class RegisterRun {
  readonly observations: Observation[] = [];
  readonly #options: RegisterRunOptions;
  readonly #acceptors = new Map<string, AcceptorState<Counter>>();
  /** The pending events. Each step runs a random one. */
  readonly #agenda: (() => void)[] = [];
  readonly #steady: readonly Steady[];
  #step = 0;

  constructor(options: RegisterRunOptions) {
    this.#options = options;
    this.#steady = Array.from({ length: options.steady ?? 0 }, () => ({ waiting: [], isBusy: false, last: undefined }));
    for (const voter of options.voters.all) this.#acceptors.set(voter, emptyAcceptor);
    for (let i = 0; i < options.operations; i += 1) this.#agenda.push(() => this.#begin(i));
  }

  /** Runs until no event is pending. @throws Error after 100,000 steps */
  run(): void {
    while (this.#agenda.length > 0) {
      this.#step += 1;
      if (this.#step > 100_000) throw new Error('operations that do not end');
      const [next] = this.#agenda.splice(Math.floor(this.#draw() * this.#agenda.length), 1);
      next?.();
    }
  }

  /** Returns the final counter, as read by one more operation on a network without faults. */
  settled(): Counter | undefined {
    const quiet = new RegisterRun({ ...this.#options, operations: 0, trouble: 0 });
    for (const [voter, state] of this.#acceptors) quiet.#acceptors.set(voter, state);
    let found: Counter | undefined;
    quiet.#drive(
      idOf(9_999),
      (current) => ({ result: (found = current)?.count ?? 0 }),
      () => undefined,
    );
    quiet.run();
    return found;
  }

  #begin(number: number): void {
    const id = idOf(number);
    const kind = this.#draw() < 0.3 ? 'read' : 'add';
    const observation: Observation = { kind, id, began: this.#step, ended: Infinity, outcome: 'pending', count: 0 };
    this.observations.push(observation);
    const done = (outcome: Observation['outcome'], count = 0) =>
      Object.assign(observation, { outcome, count, ended: this.#step });
    if (kind === 'read') this.#read(id, done);
    else this.#drive(id, (this.#options.change ?? addOnce)(id), done);
  }

  #read(id: Version, done: (outcome: Observation['outcome'], count?: number) => void): void {
    const operation = new RegisterRead<Counter>(this.#options.voters, { majorityFirst: id.ms % 2 === 0 });
    const carryOut = (effects: RegisterReadEffect<Counter>[]): void => {
      for (const effect of effects) {
        if (effect.type === 'query') {
          this.#send(
            () => viewOf(this.#acceptors.get(effect.to), effect.want),
            (view) => carryOut(operation.receive(effect.to, view)),
            () => carryOut(operation.fail(effect.to)),
          );
        } else if (effect.result.outcome === 'done') done('done', effect.result.accepted?.value.count);
        else if (effect.result.outcome === 'unavailable') done('unavailable');
        else this.#drive(id, (current) => ({ result: current?.count ?? 0 }), done);
      }
    };
    carryOut(operation.start());
    this.#agenda.push(() => this.#later(5, () => carryOut([...operation.hedge(), ...operation.late()])));
    if (this.#options.trouble > 0) this.#agenda.push(() => this.#later(20, () => carryOut(operation.expire())));
  }

  #drive(
    id: Version,
    change: (current: Counter | undefined) => Change<Counter, number>,
    done: (outcome: Observation['outcome'], count?: number) => void,
  ): void {
    const steady = this.#steady[id.ms % this.#steady.length];
    if (steady?.isBusy === true) return void steady.waiting.push(() => this.#drive(id, change, done));
    const last = steady?.last;
    if (steady !== undefined) Object.assign(steady, { isBusy: true, last: undefined });
    const { voters, random, ownShare = 0 } = this.#options;
    const own = ownShare > 0 && this.#draw() < ownShare ? voters.all[id.ms % voters.all.length] : undefined;
    // With ballots from a clock, few conditional accepts are outbid, so their base decides.
    const clock = { counter: this.#step, proposer: '' };
    const above = own === undefined ? undefined : () => clock;
    const operation = new RegisterOperation(voters, change, { proposer: `${id.ms}`, random, last, own, above });
    const carryOut = (effects: RegisterEffect<Counter, number>[]): void => {
      for (const effect of effects) {
        if (effect.type === 'pause') this.#agenda.push(() => carryOut(operation.wake(effect.attempt)));
        else if (effect.type === 'answer') {
          const { result } = effect;
          done(result.outcome, result.outcome === 'done' ? result.result : undefined);
          if (steady === undefined) continue;
          const { ballot, value } = result.outcome === 'done' ? result : {};
          Object.assign(steady, { isBusy: false, last: ballot && value && { ballot, value } });
          steady.waiting.shift()?.();
        } else {
          this.#send(
            () => this.#serve(effect.to, effect.request),
            (reply) => carryOut(operation.receive(effect.to, effect.request.ballot, reply)),
            () => carryOut(operation.fail(effect.to, effect.request.ballot)),
          );
        }
      }
    };
    carryOut(operation.start());
    if (this.#options.trouble > 0) this.#agenda.push(() => this.#later(20, () => carryOut(operation.expire())));
  }

  #serve(voter: string, request: RegisterRequest<Counter>): AcceptorReply<Counter> {
    const state = this.#acceptors.get(voter) ?? emptyAcceptor;
    const { conditionalRule = acceptIfCurrent } = this.#options;
    const step =
      request.type === 'prepare'
        ? prepare(state, request.ballot)
        : request.base === undefined
          ? accept(state, request.ballot, request.value)
          : conditionalRule(state, request.ballot, request.value, request.base);
    this.#acceptors.set(voter, step.state);
    return step.reply;
  }

  #send<Reply>(serve: () => Reply, deliver: (reply: Reply) => void, fail: () => void): void {
    const { trouble } = this.#options;
    if (this.#draw() < trouble) return void (this.#draw() < 0.5 && this.#agenda.push(fail));
    const times = this.#draw() < trouble ? 2 : 1;
    for (let i = 0; i < times; i += 1) {
      this.#agenda.push(() => {
        const reply = serve();
        if (this.#draw() >= trouble) this.#agenda.push(() => deliver(reply));
      });
    }
  }

  #later(steps: number, run: () => void): void {
    this.#agenda.push(() => (steps === 0 ? run() : this.#later(steps - 1, run)));
  }

  #draw(): number {
    return this.#options.random.next();
  }
}

function viewOf(state: AcceptorState<Counter> | undefined, want: 'value' | 'ballot'): RegisterView<Counter> {
  const accepted = state?.accepted;
  return { accepted: want === 'value' || accepted === undefined ? accepted : { ballot: accepted.ballot } };
}

function idOf(number: number): Version {
  return { ms: number + 1, counter: 0, actor: '0'.repeat(32) };
}
