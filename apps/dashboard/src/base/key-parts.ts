/** Long keys often differ in a few characters only. This finds them, so that a narrow row can cut the rest. */

/** A key of this length fits into every list. */
const shortLength = 24;
/** A part begins up to this far before the difference, so that it reads `user:17` and not `7`. */
const contextLength = 12;

/**
 * Splits each key into at most three parts. A new part begins where the key departs from the one before it or after it in sorted order.
 * So the beginnings of its parts tell it from both.
 */
export function splitKeys(keys: readonly string[]): Map<string, string[]> {
  const sorted = [...new Set(keys)].sort();
  return new Map(
    sorted.map((key, at) => {
      if (key.length <= shortLength) return [key, [key]];
      const differences = [sorted[at - 1], sorted[at + 1]].flatMap((other) =>
        other === undefined ? [] : sharedLength(key, other),
      );
      const cuts = (differences.length > 0 ? differences : [key.length]).map((index) => cutBefore(key, index));
      const starts = [...new Set([0, ...cuts])].sort((a, b) => a - b);
      return [key, starts.map((start, part) => key.slice(start, starts[part + 1]))];
    }),
  );
}

function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}

function cutBefore(key: string, difference: number): number {
  const from = Math.max(0, difference - contextLength);
  const separator = key.slice(from, difference).search(/[:/#|. ]/);
  const cut = separator < 0 ? Math.max(0, difference - 4) : from + separator + 1;
  return /[\uDC00-\uDFFF]/.test(key.charAt(cut)) ? cut - 1 : cut;
}
