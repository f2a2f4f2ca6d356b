/** Refuses unknown options. If a call ignored a misspelt bound, a range deletion would remove keys that were to stay. */

import { checkOptions } from './check-arguments.ts';
import { StorageError } from './errors.ts';

/** The options of one kind of call. The compiler checks that the constructor gets each name of `Options`. */
export class OptionNames<Options> {
  readonly names: readonly string[];
  readonly #of: string;
  readonly #accepted: ReadonlySet<string>;

  /**
   * @param of the name of the call, for error messages
   * @param ignored further option names that are accepted, although they have no effect
   */
  constructor(of: string, names: Readonly<Record<keyof Options, true>>, ignored: readonly string[] = []) {
    this.#of = of;
    this.names = Object.keys(names);
    this.#accepted = new Set([...this.names, ...ignored]);
  }

  /** Throws `INVALID_ARGUMENT` for an unknown name whose value is not `undefined`. */
  check(options: object | undefined): void {
    if (options === undefined) return;
    checkOptions(options);
    for (const name in options) {
      if (!this.#accepted.has(name) && Object.hasOwn(options, name) && Reflect.get(options, name) !== undefined)
        throw this.#refusal(name);
    }
  }

  #refusal(name: string): StorageError {
    const meant = this.names.find((known) => known.toLowerCase() === name.toLowerCase());
    const advice = meant === undefined ? `one of ${this.names.join(', ')}` : `spelt ${meant}`;
    return new StorageError('INVALID_ARGUMENT', `${this.#of} has no option ${name}: the name must be ${advice}`);
  }
}
