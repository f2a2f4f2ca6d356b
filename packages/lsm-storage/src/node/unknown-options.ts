/** Warns of misspelt options. They are not refused, because programs pass options that are meant for other layers too. */

const warned = new Set<string>();

/** Emits the process warning `KV_UNKNOWN_OPTION`, once for each name. */
export function warnOfUnknownOptions(options: object, known: readonly string[]): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name) || warned.has(name)) continue;
    warned.add(name);
    const distances = known.map((each) => editDistance(name.toLowerCase(), each.toLowerCase()));
    const nearest = known[distances.indexOf(Math.min(...distances))];
    const message = `@kv/lsm-storage has no option ${name}, and ignores it. The nearest name is ${nearest}.`;
    process.emitWarning(message, { code: 'KV_UNKNOWN_OPTION' });
  }
}

/** Levenshtein's distance: the fewest insertions, deletions and replacements that turn one text into the other. */
function editDistance(from: string, to: string): number {
  let above = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let line = 0; line < from.length; line++) {
    const row = [line + 1];
    for (let column = 0; column < to.length; column++) {
      const replaced = (above[column] ?? 0) + Number(from[line] !== to[column]);
      row.push(Math.min(replaced, (above[column + 1] ?? 0) + 1, (row[column] ?? 0) + 1));
    }
    above = row;
  }
  return above[to.length] ?? 0;
}
