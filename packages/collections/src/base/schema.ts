/** Runs a Standard Schema. */
import type { SchemaIssue, StandardSchema } from '@kv/client-sdk';
import { CollectionError } from './errors.ts';

export type Verdict<Output> = Awaited<ReturnType<StandardSchema<unknown, Output>['~standard']['validate']>>;

interface Names {
  readonly collection: string;
  readonly id: string;
}

/** @throws CollectionError INVALID_DECLARATION */
export function checkSchema(schema: StandardSchema | undefined): void {
  if (typeof schema?.['~standard']?.validate === 'function') return;
  throw new CollectionError(
    'INVALID_DECLARATION',
    'the first argument must be a Standard Schema, such as a zod schema',
  );
}

/**
 * Returns the output of the schema.
 * @param subject names the value in the message
 * @throws CollectionError SCHEMA
 */
export async function validate<Output>(
  schema: StandardSchema<unknown, Output>,
  value: unknown,
  subject: string,
  names: Names,
): Promise<Output> {
  return outputOf(await schema['~standard'].validate(value), value, subject, names);
}

/** As {@link validate}, for a schema that has run already. */
export function outputOf<Output>(verdict: Verdict<Output>, value: unknown, subject: string, names: Names): Output {
  if (verdict.issues === undefined) return verdict.value;
  const { issues } = verdict;
  const described = issues.map((issue) => describe(issue, value)).join('; ');
  throw new CollectionError('SCHEMA', `${subject} does not fit the schema: ${described}`, { ...names, issues });
}

export function stepsOf({ path = [] }: SchemaIssue): PropertyKey[] {
  return path.map((step) => (typeof step === 'object' ? step.key : step));
}

/** Errors go into logs, so a message that quotes the field is left out. */
function describe(issue: SchemaIssue, value: unknown): string {
  const [{ message }, steps] = [issue, stepsOf(issue)];
  const field = steps.reduce((outer, step): unknown => Reflect.get(Object(outer) as object, step), value);
  const text = typeof field === 'string' || typeof field === 'number' ? String(field).slice(0, 16) : '';
  const safe = text.length > 3 && message.includes(text) ? 'not valid (see error.issues)' : message;
  return steps.length === 0 ? safe : `${steps.map(String).join('.')}: ${safe}`;
}
