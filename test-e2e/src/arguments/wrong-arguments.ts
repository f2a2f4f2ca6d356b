/** Calls a function as plain JavaScript may: with a value of another type in place of each argument, field and item. */

/** A function and valid arguments for it. */
export type Call = readonly [run: (...args: never[]) => unknown, ...args: unknown[]];

export interface Findings {
  /** Wrong values that caused an error without a code of the package. */
  readonly faults: string[];
  /** One line for each place that accepts values of other types. */
  readonly accepted: string;
}

const wrongValues: Readonly<Record<string, unknown>> = {
  undefined: undefined,
  null: null,
  number: 7,
  NaN: NaN,
  bigint: 1_000_000n,
  string: 'text',
  boolean: true,
  symbol: Symbol('wrong'),
  function: () => undefined,
  array: [],
  object: {},
};

interface Place {
  readonly path: string;
  readonly valid: unknown;
  /** Returns a copy of the outermost value, with another value in this place. */
  readonly replace: (value: unknown) => unknown;
}

/** @param errorNames the error classes that the calls may throw. @throws if a call fails with its valid arguments */
export async function tryWrongArguments(
  calls: Readonly<Record<string, Call>>,
  errorNames: readonly string[],
): Promise<Findings> {
  const faults: string[] = [];
  let accepted = '';
  for (const [name, [run, ...args]] of Object.entries(calls)) {
    await run(...(args as never[]));
    for (const { path, valid, replace } of placesIn({ path: name, valid: args, replace: (value) => value })) {
      const acceptedTypes: string[] = [];
      for (const [type, value] of Object.entries(wrongValues)) {
        if (type === typeOf(valid)) continue;
        try {
          await run(...(replace(value) as never[]));
          acceptedTypes.push(type);
        } catch (error) {
          const thrown = error as Error & { readonly code?: unknown };
          const isOwn =
            errorNames.includes(thrown.name) && typeof thrown.code === 'string' && !failureCodes.has(thrown.code);
          if (!isOwn) faults.push(`${path} = ${type}: ${String(error)}`);
        }
      }
      if (acceptedTypes.length > 0) accepted += `${path}: ${acceptedTypes.join(' ')}\n`;
    }
  }
  return { faults, accepted };
}

/** These codes blame the package or its environment, and not the argument. */
const failureCodes = new Set([
  'DEFECT',
  'TIMEOUT',
  'UNREACHABLE',
  'WRITE_UNKNOWN',
  'IO_ERROR',
  'POISONED',
  'CORRUPTION',
]);

function* placesIn(outer: Place): Generator<Place, void> {
  const { valid: container } = outer;
  if (!['array', 'object'].includes(typeOf(container))) return;
  for (const [key, valid] of Object.entries(container as Record<string, unknown>)) {
    const isItem = Array.isArray(container);
    const place: Place = {
      path: isItem ? `${outer.path}[${key}]` : `${outer.path}.${key}`,
      valid,
      replace: (value) => outer.replace(Object.assign(isItem ? [] : {}, container, { [key]: value })),
    };
    yield place;
    yield* placesIn(place);
  }
}

function typeOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return typeof value;
  if (Array.isArray(value)) return 'array';
  return Object.getPrototypeOf(value) === Object.prototype ? 'object' : 'instance';
}

/**
 * Returns the calls of an object's methods, from their valid arguments. A word after a method's name marks a variant.
 * @param finish consumes or releases a result
 */
export function methodCalls(
  prefix: string,
  target: () => object,
  methods: Readonly<Record<string, unknown[]>>,
  finish: (result: never) => unknown = () => undefined,
): Record<string, Call> {
  const calls: Record<string, Call> = {};
  for (const [name, args] of Object.entries(methods)) {
    const run = async (...given: unknown[]): Promise<unknown> =>
      await finish((await invoke(target(), name.replace(/ .*/, ''), given)) as never);
    calls[prefix + name] = [run, ...args];
  }
  return calls;
}

export function invoke(target: object, method: string, args: unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, method) as () => unknown, target, args);
}

/** Reads one item, because a generator checks its arguments only then. */
export async function readFirst(items: AsyncIterable<unknown>): Promise<unknown> {
  for await (const item of items) return item;
  return undefined;
}
