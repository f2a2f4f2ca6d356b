/** The commands of this package use a terminal only through this interface, so that tests need no real one. */

export interface Terminal {
  /** Prints one line. */
  line(text: string): void;
  /** Prints one line that says what went wrong. It has a code if the command fails with it. */
  problem(text: string, code?: string): void;
  /** Shows a step and its seconds, until the returned function is called with the outcome. */
  step(label: string): (outcome: string) => void;
  /** Calls back at each request to stop (Ctrl-C, SIGTERM, a closed terminal). */
  onInterrupt(listener: () => void): void;
}

/** Columns as wide as their widest cell, two spaces between them; the first row is the heading. */
export function alignTable(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}
