/** Checks that the schema reads a stored form back as the value that the caller meant. */
import { doubtAbout, type Refuse } from './doubt.ts';
import { contentOf, fieldOf, type Fields, isEqual, isFields, type Reading } from './readings.ts';

/**
 * Returns the path of a changed part that reads back as another value, or undefined. A part that reads back as another type can only be
 * meant as input, such as the text of a date. A part counts as untouched only if it has kept its stored form too.
 * @param wanted what will be stored at this place, and what the function has returned for it
 * @param before what was stored at this place, and what the function was given
 */
export function alteredPath(wanted: Reading, readBack: unknown, before: readonly Reading[]): string[] | undefined {
  const [, next] = wanted;
  const isInput = typeof next !== typeof readBack;
  if (isInput || isEqual(next, readBack) || before.some((old) => isEqual(old, wanted))) return undefined;
  // Compare by content, because a schema may turn a list into a `Set`, or a plain object into a class instance.
  const content =
    typeof readBack === 'object' && readBack !== null && !isFields(readBack) ? contentOf(readBack) : readBack;
  const isList = Array.isArray(next) && Array.isArray(content) && next.length === content.length;
  if (!isList && !(isFields(next) && isFields(content))) return [];
  for (const [name, part] of Object.entries(next)) {
    const partOf = ([stored, read]: Reading): Reading => [fieldOf(stored, name), fieldOf(read, name)];
    // An untouched item is checked too, because a schema that sorts could have matched it with another stored item.
    const olds = before.map(partOf).filter(([, read]) => !isList || !isEqual(read, part));
    const path = alteredPath(partOf(wanted), (content as Fields)[name], olds);
    if (path !== undefined) return [name, ...path];
  }
  return undefined;
}

/** A hidden field, and the object of the caller's value to which it belongs. */
interface Hidden {
  readonly owner: Fields;
  readonly name: string;
  readonly value: unknown;
  readonly path: readonly string[];
}

/**
 * Returns `next` with the hidden fields of its stored form, but without the fields of an older shape. A schema that converts `{ phone }` to
 * `{ phones }` seems to hide `phone`, but reads it in place of the new `phones`. Returns undefined if not even `next` itself reads back.
 * @param read returns the schema's output, or undefined if the schema refuses the value
 * @param isWanted tests an output
 */
export async function withoutOldShapes(
  next: unknown,
  form: unknown,
  read: (value: unknown) => Promise<unknown>,
  isWanted: (output: unknown) => boolean,
  refuse: Refuse,
): Promise<unknown> {
  // An object may occur twice in the caller's value, and only a copy has one object for each place.
  const bare = withFields(next, []);
  const all = hiddenIn(bare, form, []);
  const fits = async (fields: readonly Hidden[]): Promise<boolean> => isWanted(await read(withFields(bare, fields)));
  if (!(await fits([]))) return undefined;
  const kept = new Set<Hidden>();
  const keep = async (fields: readonly Hidden[]): Promise<void> => {
    if (await fits([...kept, ...fields])) for (const field of fields) kept.add(field);
    else if (fields.length > 1) {
      await keep(fields.slice(0, fields.length >> 1));
      await keep(fields.slice(fields.length >> 1));
    }
  };
  await keep(all);
  const old = all.filter((field) => !kept.has(field));
  const mixed = await read(withFields(bare, all));
  // A field that the schema refuses or shows is not part of an older shape. And if no older shape explains why the form was misread, the
  // schema may have sorted a list, whose items then have the hidden fields of others.
  const unclear =
    old.length > 0
      ? old.find(({ path }) => mixed === undefined || path.reduce(fieldOf, mixed) !== undefined)
      : all.find(({ path }) => path.some((_, depth) => Array.isArray(path.slice(0, depth).reduce(fieldOf, bare))));
  if (unclear !== undefined) refuse(doubtAbout(unclear.path));
  // An older shape may need several fields, and the search has left out only one of them.
  const rest: Hidden[] = [];
  for (const field of kept) {
    const partners = old.filter(({ owner }) => owner === field.owner);
    const others = (): Hidden[] => [...kept].filter((each) => each !== field);
    if (partners.length === 0 || !(await fits([...others(), ...partners]))) rest.push(field);
  }
  return (await fits(rest)) ? withFields(bare, rest) : undefined;
}

function hiddenIn(next: unknown, form: unknown, at: readonly string[]): Hidden[] {
  if (!(isFields(next) && isFields(form)) && !(Array.isArray(next) && Array.isArray(form))) return [];
  return Object.entries(form).flatMap(([name, value]: [string, unknown]) => {
    const path = [...at, name];
    if (Object.hasOwn(next, name)) return hiddenIn(fieldOf(next, name), value, path);
    return value === undefined || !isFields(next) ? [] : [{ owner: next, name, value, path }];
  });
}

/** Returns a deep copy with these fields. */
function withFields(root: unknown, fields: readonly Hidden[]): unknown {
  const byOwner = Map.groupBy(fields, ({ owner }) => owner);
  const copyOf = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(copyOf);
    if (!isFields(part)) return part;
    const own = Object.entries(part).map(([name, field]) => [name, copyOf(field)] as const);
    return Object.fromEntries([...own, ...(byOwner.get(part) ?? []).map(({ name, value }) => [name, value] as const)]);
  };
  return copyOf(root);
}
