/** Refuses writes that the engine could store, but that their caller cannot have meant. */

import { StorageError } from '../base/errors.ts';
import { OptionNames } from '../base/option-names.ts';
import type { Offered } from '../entries/entry.ts';
import type { StorageClock } from '../ports/clock.ts';
import type { BatchOperation, PutOptions } from './write.ts';

/** This time is in March 1973. Every timestamp in seconds until the year 5000 is below it, and so is every duration up to three years. */
const EARLIEST_DEADLINE_MS = 1e11;

/** These fields are not refused as unknown options, because a program that copies an entry or an operation passes the whole object. */
const ENTRY_FIELDS = ['type', 'key', 'value', 'deadline', 'tombstone', 'makesRoom', 'anyDeadline'];
const PUT_NAMES = { meta: true, deadline: true, anyDeadline: true, makesRoom: true } as const;

type Fields<Type> = Omit<Extract<BatchOperation, { type: Type }>, 'type'>;

const PUT = new OptionNames<PutOptions>('a put', PUT_NAMES, ENTRY_FIELDS);
const VERSION = new OptionNames<Offered>('a version', { value: true, ...PUT_NAMES }, ENTRY_FIELDS);
const DELETE = new OptionNames<Fields<'delete'>>('a delete', { key: true, meta: true }, ENTRY_FIELDS);
const DELETE_RANGE = new OptionNames<Fields<'delete-range'>>('a delete-range', { from: true, to: true }, ['type']);

/** True if this deadline is probably in seconds, or a duration. */
export function isTooEarly(deadline: number): boolean {
  return deadline > 0 && deadline < EARLIEST_DEADLINE_MS;
}

/** The methods take writes whose types and limits are already checked, and throw `INVALID_ARGUMENT` for a likely mistake. */
export class WriteMistakes {
  readonly #clock: StorageClock;

  constructor(clock: StorageClock) {
    this.#clock = clock;
  }

  refuseInPut(options: PutOptions): void {
    PUT.check(options);
    this.#checkDeadline(options);
  }

  refuseInVersion(version: Offered): void {
    VERSION.check(version);
    if (version.value !== undefined) this.#checkDeadline(version);
  }

  refuseInBatch(operations: readonly BatchOperation[]): void {
    for (const operation of operations) {
      if (operation.type === 'put') this.refuseInPut(operation);
      else (operation.type === 'delete' ? DELETE : DELETE_RANGE).check(operation);
    }
  }

  /** Refuses an implausibly early deadline, unless the clock is that early too: the clock of a test may begin at 0. */
  #checkDeadline({ deadline = 0, anyDeadline }: Pick<Offered, 'deadline' | 'anyDeadline'>): void {
    if (!isTooEarly(deadline) || anyDeadline === true || this.#clock.now() < EARLIEST_DEADLINE_MS) return;
    const advice =
      'multiply seconds by 1000, and add Date.now() to a duration; to copy an old entry, add anyDeadline: true';
    const message = `deadline must be in milliseconds since 1970, got ${deadline}, which would remove the key at once`;
    throw new StorageError('INVALID_ARGUMENT', `${message}: ${advice}`);
  }
}
