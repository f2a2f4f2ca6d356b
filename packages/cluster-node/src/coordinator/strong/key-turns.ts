/**
 * Lets a writer that reads, computes and compares win against quicker writers of its key. After a conflict it claims a
 * turn: the key's other changes wait while it gets the present value and sends its next change. Claims are served in
 * their order, and all other changes pass between two turns.
 *
 * Turns exist only in the memory of the proposer. They decide who goes first, and never whether a change is correct.
 */
import { sameVersion, type Version } from '@kv/quorum';
import type { Uses } from '../../base/basics.ts';
import type { Timer } from '../../base/ports.ts';
import { nameOfKey } from '../../base/range.ts';
import type { StrongRequest } from './dependencies.ts';

/** Longer: slower and more distant writers can use their turns. Shorter: a turn that is not used delays the others less. */
const minTurnMs = 100;
const maxTurnMs = 1000;
/** A turn covers the round that reads the key, the way to the writer and back, and the writer's own read. */
const roundsInTurn = 8;

export interface Writer {
  readonly request: StrongRequest;
  /** Its actor identifies the writer. */
  readonly operation: Version;
  readonly isClaim: boolean;
  /** Exactly one of the two is called. */
  readonly begin: () => void;
  readonly timeOut: () => void;
}

interface Turn {
  /** The operation of the claim. */
  readonly holder: Version;
  readonly timer: Timer;
  /** In the order of their arrival, each with the timer of its deadline. */
  readonly waiting: Map<Writer, Timer>;
}

export class KeyTurns {
  readonly #parts: Uses<'clock' | 'timers'>;
  readonly #rounds: { readonly roundMs: number };
  readonly #turns = new Map<string, Turn>();

  constructor(parts: Uses<'clock' | 'timers'>, rounds: { readonly roundMs: number }) {
    this.#parts = parts;
    this.#rounds = rounds;
  }

  enter(writer: Writer): void {
    const { request, operation, isClaim } = writer;
    if (this.#turns.size === 0 && !isClaim) return writer.begin();
    const key = nameOfKey(request.plan.recordKey);
    const turn = this.#turns.get(key);
    if (turn === undefined) return isClaim ? this.#grant(key, writer, new Map()) : writer.begin();
    if (sameVersion(operation, turn.holder)) return writer.begin();
    if (!isClaim && operation.actor === turn.holder.actor) {
      writer.begin();
      return this.#end(key, turn);
    }
    const { clock, timers } = this.#parts;
    const { waiting } = turn;
    const timeOut = (): void => {
      waiting.delete(writer);
      writer.timeOut();
    };
    waiting.set(writer, timers.set(Math.max(0, request.deadline - clock.monotonicMs()), timeOut));
  }

  #grant(key: string, writer: Writer, waiting: Turn['waiting']): void {
    const turnMs = Math.min(maxTurnMs, Math.max(minTurnMs, roundsInTurn * this.#rounds.roundMs));
    const timer = this.#parts.timers.set(turnMs, () => this.#end(key, turn));
    const turn: Turn = { holder: writer.operation, timer, waiting };
    this.#turns.set(key, turn);
    writer.begin();
  }

  #end(key: string, turn: Turn): void {
    const { timer, waiting } = turn;
    // A change that fails at once may have ended the turn already.
    if (this.#turns.get(key) !== turn) return;
    timer.cancel();
    const writers = [...waiting.keys()];
    const [passing, next] = [writers.filter(({ isClaim }) => !isClaim), writers.find(({ isClaim }) => isClaim)];
    for (const writer of next === undefined ? passing : [...passing, next]) {
      waiting.get(writer)?.cancel();
      waiting.delete(writer);
    }
    if (next === undefined) this.#turns.delete(key);
    for (const writer of passing) writer.begin();
    if (next !== undefined) this.#grant(key, next, waiting);
  }
}
