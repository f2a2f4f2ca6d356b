/** Reports a hidden field that a change could lose, or give to the wrong object. */
import { childrenOf, fieldOf, hiddenFieldOf, hidesFields, type Reading } from './readings.ts';

/** Throws the caller's kind of error. The message follows the name of the call. */
export type Refuse = (message: string, options?: ErrorOptions) => never;

export function doubtAbout(path: readonly string[]): string {
  const found = `cannot tell whether to keep the stored field ${path.join('.')}, which the schema does not declare`;
  return `${found}, because its object may have been copied or replaced. Declare that field as optional, or make the object loose`;
}

/** Returns the path of the first hidden field in or below a selected stored object. */
export function hiddenPathIn(
  readings: readonly Reading[],
  isMeant: (stored: unknown) => boolean,
  parent: unknown = {},
): string[] {
  for (const old of readings.filter(hidesFields)) {
    const [stored] = old;
    const own = isMeant(stored) ? hiddenFieldOf(old) : undefined;
    const path =
      own === undefined ? hiddenPathIn(childrenOf(old), isMeant(stored) ? () => true : isMeant, stored) : [own];
    if (path.length > 0)
      return [...Object.keys(parent as object).filter((name) => fieldOf(parent, name) === stored), ...path];
  }
  return [];
}
