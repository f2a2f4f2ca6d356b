/**
 * Finds the fields that a schema leaves absent if a stored record lacks them. A run of the schema on sample records could
 * not prove that, and JSON Schema hides transforms. So this module reads the structure of the schemas of zod, valibot and
 * arktype. Of any other schema it knows nothing.
 */
import type { StandardSchema } from '@kv/client-sdk';

/** How one kind of object treats a record that lacks the field. `unknown` covers defaults and transforms. */
type Absence = 'optional' | 'required' | 'undeclared' | 'unknown';

type Shape = Readonly<Record<string, StandardSchema & ZodSchema>>;

interface ZodSchema {
  readonly _zod?: {
    readonly def: {
      readonly type: string;
      readonly checks?: readonly { readonly _zod: { readonly def: { readonly check: string } } }[];
      readonly shape?: Shape;
      readonly options?: readonly ZodSchema[];
      readonly innerType?: ZodSchema;
    };
  };
}

interface ValibotSchema {
  readonly type: string;
  readonly pipe?: readonly { readonly kind: string; readonly type: string }[];
  readonly fallback?: unknown;
  readonly default?: unknown;
  readonly entries?: Readonly<Record<string, StandardSchema & ValibotSchema>>;
  readonly options?: readonly ValibotSchema[];
}

interface ArkSchema {
  readonly branches: readonly {
    readonly kind: string;
    readonly props: readonly { readonly key: PropertyKey; readonly kind: 'optional' | 'required' }[];
  }[];
}

/** Returns true if the schema accepts records without the field, and certainly gives none of them a value for it. */
export function staysAbsent(schema: StandardSchema, field: string): boolean {
  try {
    const branches = absencesIn(schema, field);
    return branches.includes('optional') && !branches.includes('unknown');
  } catch {
    // The schema of the field threw at `undefined`, or the library has another structure.
    return false;
  }
}

/** Returns one answer for each branch of a union. */
function absencesIn(schema: StandardSchema, field: string): Absence[] {
  const { vendor } = schema['~standard'];
  if (vendor === 'zod') return inZod(schema as ZodSchema, field);
  if (vendor === 'valibot') return inValibot(schema as unknown as ValibotSchema, field);
  return vendor === 'arktype' ? inArkType(schema as unknown as ArkSchema, field) : ['unknown'];
}

function inZod({ _zod }: ZodSchema, field: string): Absence[] {
  const { type, checks = [], shape, options = [], innerType = {} } = _zod?.def ?? {};
  if (checks.some((check) => check._zod.def.check === 'overwrite')) return ['unknown'];
  if (type === 'readonly') return inZod(innerType, field);
  if (type === 'union') return options.flatMap((option) => inZod(option, field));
  return [type === 'object' && shape !== undefined ? inShape(shape, field) : 'unknown'];
}

function inValibot({ type, pipe = [], fallback, entries, options = [] }: ValibotSchema, field: string): Absence[] {
  const [first, ...actions] = pipe;
  const mayConvert = actions.some((action) => action.kind !== 'validation' && action.kind !== 'metadata');
  if (mayConvert || fallback !== undefined) return ['unknown'];
  if (first !== undefined) return inValibot(first, field);
  if (type === 'union' || type === 'variant') return options.flatMap((option) => inValibot(option, field));
  // An absent field gets its fallback, even if its schema accepts `undefined`.
  if (entries?.[field]?.default !== undefined || entries?.[field]?.fallback !== undefined) return ['unknown'];
  return [entries === undefined ? 'unknown' : inShape(entries, field)];
}

function inArkType({ branches }: ArkSchema, field: string): Absence[] {
  return branches.map((branch) => {
    if (branch.kind !== 'intersection') return 'unknown';
    const declared = branch.props.find(({ key }) => key === field);
    return declared === undefined ? 'undeclared' : 'default' in declared ? 'unknown' : declared.kind;
  });
}

function inShape(shape: Shape, field: string): Absence {
  const declared = Object.hasOwn(shape, field) ? shape[field] : undefined;
  if (declared === undefined) return 'undeclared';
  // Do not run a plain default, because it may have an effect, such as drawing the next number.
  if (declared._zod?.def.type === 'default') return 'unknown';
  const verdict = declared['~standard'].validate(undefined);
  if ('then' in verdict) {
    verdict.then(undefined, () => undefined);
    return 'unknown';
  }
  return verdict.issues !== undefined ? 'required' : verdict.value === undefined ? 'optional' : 'unknown';
}
