/**
 * The part of Standard Schema (https://standardschema.dev, version 1) that a typed keyspace needs: zod, valibot, arktype
 * and others are such schemas. Declared here, so that none of them is a dependency.
 */
import { KvError } from './errors.ts';

export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export type SchemaResult<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

export type SchemaInput<Schema extends StandardSchema> = NonNullable<Schema['~standard']['types']>['input'];
export type SchemaOutput<Schema extends StandardSchema> = NonNullable<Schema['~standard']['types']>['output'];

/**
 * Returns synchronously if the schema does, so that calls that are not awaited keep their order.
 * @param subject names the value in the message
 * @throws KvError SCHEMA, whose message names every issue and whose cause holds them
 */
export function validate<Output>(
  schema: StandardSchema<unknown, Output>,
  value: unknown,
  subject = 'the value',
): Output | Promise<Output> {
  let result: SchemaResult<Output> | Promise<SchemaResult<Output>>;
  try {
    result = schema['~standard'].validate(value);
  } catch (cause) {
    throw failed(cause);
  }
  if (!(result instanceof Promise)) return outputOf(result, value, subject);
  return result.then(
    (later) => outputOf(later, value, subject),
    (cause) => {
      throw failed(cause);
    },
  );
}

function outputOf<Output>(result: SchemaResult<Output>, value: unknown, subject: string): Output {
  const said: unknown = result;
  if (typeof said !== 'object' || said === null) {
    throw failed(new TypeError(`a schema must return an object, got ${typeof said}`));
  }
  if (result.issues === undefined) return result.value;
  const words = wordsIn(value);
  const issues = result.issues.map((issue) => describe(issue, words));
  throw new KvError('SCHEMA', `${subject} does not fit the keyspace's schema: ${issues.join('; ')}`, {
    cause: result.issues,
  });
}

/** A validator that throws, or returns no result, is reported as a defect of the schema. */
function failed(cause: unknown): KvError {
  return new KvError('SCHEMA', "the keyspace's schema threw an error", { cause });
}

/** Some libraries quote the input in the message of an issue. So a message is left out if it shares a word with the value. */
function describe(issue: SchemaIssue, words: readonly string[] | undefined): string {
  const { path = [] } = issue;
  const text = issue.message.toLowerCase();
  const said = new Set<string>(text.match(word));
  // Match substrings too, because an escape sequence may precede a quoted word. Short words would match too often as substrings.
  const mayQuote = words?.some((each) => said.has(each) || (each.length > 3 && text.includes(each))) ?? true;
  const message = mayQuote ? 'not valid (see error.cause)' : issue.message;
  const location = path.map((segment) => String(typeof segment === 'object' ? segment.key : segment)).join('.');
  return location === '' ? message : `${location}: ${message}`;
}

const word = /[\p{L}\p{N}]+/gu;

/** The words of all texts and numbers in a value, in lower case; undefined if the value cannot be walked. */
function wordsIn(value: unknown): string[] | undefined {
  const scalars: string[] = [];
  try {
    JSON.stringify(value, (_, each: unknown) => {
      if (typeof each !== 'string' && typeof each !== 'number' && typeof each !== 'bigint') return each;
      scalars.push(String(each));
      return null;
    });
  } catch {
    return undefined;
  }
  return [...new Set(scalars.join(' ').toLowerCase().match(word))];
}
