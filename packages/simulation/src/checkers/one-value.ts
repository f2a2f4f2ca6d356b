/**
 * Checks that a ballot stands for one value of a register, in all accepts that name it. Reads and repair compare only ballots. Runs during
 * the simulation.
 */
import { encodeRegisterValue, type Message } from '@kv/wire';
import { copyBytes } from '@kv/wire/internal';
import { textOf } from '../history/fingerprint.ts';
import type { Violation } from '../history/history.ts';

export class OneValue {
  readonly #values = new Map<string, Uint8Array>();
  readonly #violations: Violation[] = [];

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  /** @param at in virtual milliseconds */
  hear(node: string, message: Message, at: number): void {
    if (message.type !== 'accept') return;
    const [key, ballot] = [textOf(message.key), `${message.ballot.counter}@${message.ballot.proposer}`];
    const value = message.value instanceof Uint8Array ? message.value : encodeRegisterValue(message.value);
    const first = this.#values.getOrInsertComputed(`${key} ${ballot}`, () => copyBytes(value));
    if (first.length === value.length && first.every((byte, index) => byte === value[index])) return;
    const found = `${node} sends a second value under the ballot ${ballot} at ${at.toFixed(1)}`;
    this.#violations.push({ check: 'one-value', key, operations: [], message: found });
  }
}
