/** Decides what is stored for a value that a schema has accepted. */
import type { StandardSchema } from '@kv/client-sdk';
import { fromJson, isFields, toJson } from './values.ts';

/**
 * Returns the first of these forms that the schema reads back as its output, as JSON:
 *
 * 1. The output. So fields that the schema removes are not stored.
 * 2. The input with the output's defaults, for a schema that converts its input.
 * 3. The input.
 *
 * Defaults must be stored, because one such as the present time would differ at each read.
 * @param input as JSON
 */
export async function storedForm(schema: StandardSchema, input: unknown, output: unknown): Promise<unknown> {
  for (const formOf of [() => output, () => withDefaults(fromJson(input), output)]) {
    try {
      const json = toJson(formOf());
      if (JSON.stringify(json) === JSON.stringify(input)) return input;
      const again = await schema['~standard'].validate(fromJson(json));
      if (again.issues === undefined && textOf(again.value) === textOf(output)) return json;
    } catch {
      // This form cannot be stored, or the schema cannot take it.
    }
  }
  return input;
}

/** Adds the fields that only the output has, at any depth. */
function withDefaults(input: unknown, output: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output)) return input.map((item, at) => withDefaults(item, output[at]));
  if (!isFields(input) || !isFields(output)) return input;
  const given = Object.entries(input).map(([name, field]) => [name, withDefaults(field, output[name])] as const);
  return { ...output, ...Object.fromEntries(given) };
}

/** Unlike `toJson`, it takes instances of any class, which a schema may return. */
function textOf(output: unknown): string {
  return JSON.stringify(output, (_, value: unknown) => (typeof value === 'bigint' ? `${value}n` : value));
}
