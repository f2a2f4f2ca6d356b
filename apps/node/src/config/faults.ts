/** Builds the error messages for invalid option values. */
import type { z } from 'zod';

const maxShownLength = 100;

/** Appends the value to a message that begins with "must". Other messages are about a missing option, a file or a combination. */
export function withValue(message: string, value: unknown): string {
  if (value === undefined || !message.startsWith('must ')) return message;
  const shown = typeof value === 'number' ? String(value) : JSON.stringify(value);
  return `${message}, got ${shown.length > maxShownLength ? `${shown.slice(0, maxShownLength)}…` : shown}`;
}

/**
 * Returns the error message for a value of the wrong type, which only a file can supply. The schema would report such a value as missing,
 * or read `true` as the number 1. Returns undefined if the schema can validate the value itself.
 */
export function describeKindFault(schema: z.ZodType, value: unknown): string | undefined {
  if (value === undefined || typeof value === 'string') return undefined;
  if (value === null) return 'has no value: give it one, or remove its line';
  const { value: form } = (schema.meta() ?? {}) as { value?: string };
  const [isSwitch, isList] = [form === undefined, Array.isArray(schema.safeParse(undefined).data)];
  if (isSwitch || (isList && Array.isArray(value))) return undefined;
  if (typeof value !== 'number' && typeof value !== 'boolean') {
    return `must be ${isList ? 'a list of' : 'one value of the form'} ${form}, got ${Array.isArray(value) ? 'a list' : 'an object'}`;
  }
  if (typeof value === 'number' && schema.safeParse(value).success) return undefined;
  // Ask for a unit, not for quotes: a quoted number would mean milliseconds, and most people mean seconds.
  if (typeof value === 'number' && form === 'TIME') return withValue('must have a unit: ms, s, m, h or d', value);
  const [issue] = schema.safeParse(String(value)).error?.issues ?? [];
  return withValue(issue?.message ?? 'must be text, so put it in quotes', value);
}
