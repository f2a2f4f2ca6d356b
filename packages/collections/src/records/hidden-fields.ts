/**
 * Keeps the hidden fields of the objects that a patch changes: the stored fields that this program's schema does not declare. The rule is
 * that of the client's `update`. A patch gives input, so its objects are compared with the declared part of the stored record.
 */
import {
  type Reading,
  type Refuse,
  type Run,
  type Runner,
  storedFormOf,
  storedFormOfValue,
  withoutOldShapes,
} from '@kv/client-sdk/internal/stored-form';
import { CollectionError } from '../base/errors.ts';
import { differences, isContainer, type Path, replaced, valueAt, within } from '../format/paths.ts';
import { accepted, examine, trial } from '../format/stored-form.ts';
import { type Fields, fromJson, toJson } from '../format/values.ts';
import { type Changes, checkErasesNothing } from './changes.ts';
import type { Item } from './declaration.ts';
import type { Table } from './table.ts';

/** Its `next` is the declared part of the record with the changes. */
interface Patched extends Run {
  readonly changes: Changes;
  /** The changed fields that are objects or lists. It is empty if the schema refuses the changes. */
  readonly names: readonly string[];
  /** The whole input of the schema, with its defaults. */
  readonly completed?: unknown;
}

/** Each attempt of a patch has its own instance. */
export class HiddenFields {
  readonly #table: Table;
  readonly #id: string;
  readonly #stored: unknown;

  constructor(table: Table, id: string, stored: unknown) {
    this.#table = table;
    this.#id = id;
    this.#stored = stored;
  }

  /**
   * Returns the changes, and the stored form of the changed fields that keep hidden fields.
   * @throws CollectionError SCHEMA if it is unclear whether to keep a hidden field, OUTDATED, and as `checkErasesNothing`
   */
  async apply(given: Changes | ((record: Item) => Changes)): Promise<[changes: Changes, withHidden: Fields]> {
    const refuse: Refuse = (message, options) => {
      throw new CollectionError('SCHEMA', `patch ${message}`, { ...options, ...this.#names() });
    };
    if (typeof given !== 'function') {
      const reading = await this.#readingFor(this.#checked(given));
      if (reading === undefined) return [given, {}];
      const patched = await this.#patched(given, reading);
      return [given, await this.#withHidden(patched, storedFormOfValue(patched.next, [reading], refuse), refuse)];
    }
    const [table, id] = [this.#table, this.#id];
    const output = await table.outputOf(id, this.#stored);
    const reading = await this.#read(output);
    if (reading === undefined) return [this.#checked(given({ ...output, id })), {}];
    // Each run needs its own argument. The reading has the defaults of the first output, which may vary.
    const run: Runner<Patched> = async (track) => {
      const again = await trial(table.declared.schema, reading[0]);
      const record = 'output' in again ? { ...again.output, id } : await table.decode(id, this.#stored);
      return await this.#patched(this.#checked(given(track(record))), reading);
    };
    const [patched, form] = await storedFormOf(run, [reading], refuse);
    return [patched.changes, await this.#withHidden(patched, form, refuse)];
  }

  #checked(changes: Changes): Changes {
    if (changes.missing.length > 0) checkErasesNothing(changes, this.#before(), this.#names());
    return changes;
  }

  /** Examines the record only if the changes could lose a hidden field. */
  async #readingFor({ fields }: Changes): Promise<Reading | undefined> {
    if (!Object.values(fields).some(isContainer)) return undefined;
    const before = this.#before();
    if (!Object.keys(fields).some((name) => isContainer(before[name]))) return undefined;
    // Do not throw here, because a patch may repair a record that no longer fits the schema.
    const read = await trial(this.#table.declared.schema, before);
    return 'output' in read ? await this.#read(read.output) : undefined;
  }

  /** Returns the record with and without its hidden fields, or undefined if no inner object has one. */
  async #read(output: unknown): Promise<Reading | undefined> {
    const [before, { schema }] = [this.#before(), this.#table.declared];
    const mayHide = (path: Path): boolean =>
      path.length > 1 ? valueAt(before, path) !== undefined : isContainer(valueAt(before, path));
    if (!differences(before, output).some(mayHide)) return undefined;
    const { completed, undeclared = [] } = (await examine(schema, before, output)) ?? {};
    const isStored = (path: Path): boolean => valueAt(before, path) !== undefined;
    // A field of an older shape looks undeclared beside the field to which the schema converts it, but the stored record needs it.
    const hidden = await accepted(undeclared.filter(isStored), async (paths) => {
      const result = await trial(schema, without(before, paths));
      return 'refused' in result ? [] : undefined;
    });
    if (!hidden.some((path) => path.length > 1)) return undefined;
    const derived = undeclared.filter((path) => !isStored(path));
    return [without(completed, derived), without(completed, [...derived, ...hidden])];
  }

  async #patched(changes: Changes, [, declared]: Reading): Promise<Patched> {
    const { fields, original } = changes;
    const { schema } = this.#table.declared;
    const unchanged = { changes, names: [], next: declared };
    const names = Object.keys(fields).filter((name) => isContainer(fields[name]));
    if (names.length === 0) return unchanged;
    const input = fromJson(toJson({ ...this.#before(), ...fields }));
    const result = await trial(schema, input);
    if ('refused' in result) return unchanged;
    // A patch neither sets nor removes a field that the schema does not declare.
    const { undeclared = [], completed = input } = (await examine(schema, input, result.output)) ?? {};
    const allowed = without(input, undeclared);
    const changed = Object.fromEntries(Object.keys(fields).map((name) => [name, valueAt(allowed, [name])]));
    const next = { ...(declared as Fields), ...changed };
    return { changes, names, next, original, completed: without(completed, undeclared) };
  }

  /** Returns the changed fields that keep hidden fields, in their stored form. */
  async #withHidden({ names, next, completed }: Patched, form: unknown, refuse: Refuse): Promise<Fields> {
    const hidden = differences(next, form).filter(
      (path) => names.includes(path[0] ?? '') && valueAt(next, path) === undefined,
    );
    if (hidden.length === 0) return {};
    const read = async (input: unknown): Promise<unknown> => {
      const result = await trial(this.#table.declared.schema, input);
      return 'output' in result ? result.output : undefined;
    };
    const wanted = await read(completed);
    // An object may have moved to a place at which the schema shows its hidden fields.
    const isOpen = within([
      ...differences(wanted, await read(completed)),
      ...hidden.filter((path) => valueAt(wanted, path) === undefined),
    ]);
    const isWanted = (output: unknown): boolean => differences(wanted, output).every(isOpen);
    const mixed = replaced(completed, hidden, (path) => valueAt(form, path));
    const whole = isWanted(await read(mixed))
      ? mixed
      : await withoutOldShapes(completed, mixed, read, isWanted, refuse);
    if (whole === undefined)
      return refuse('cannot keep the hidden fields, because the schema gives another result at each run');
    const kept = new Set(hidden.map(([name = '']) => name));
    return fromJson(toJson(Object.fromEntries([...kept].map((name) => [name, valueAt(whole, [name])])))) as Fields;
  }

  #before(): Fields {
    return this.#table.fieldsOf(this.#id, this.#stored);
  }

  #names(): { collection: string; id: string } {
    return { collection: this.#table.name, id: this.#id };
  }
}

function without(value: unknown, paths: readonly Path[]): unknown {
  return replaced(value, paths, () => undefined);
}
