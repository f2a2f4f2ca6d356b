/** A text area has only LF. These functions keep the other line ends of a value while it is edited there. */

const lineEnd = /\r\n?|\n/g;

export function withPlainLineEnds(text: string): string {
  return text.replaceAll(lineEnd, '\n');
}

/** Returns the text after an edit in the text area. Untouched lines keep their ends, and a new line ends like its neighbour. */
export function applyEdit(text: string, typed: string): string {
  const before = withPlainLineEnds(text);
  const shorter = Math.min(before.length, typed.length);
  let [start, rest] = [0, 0];
  while (start < shorter && before[start] === typed[start]) start += 1;
  while (start + rest < shorter && before.at(-1 - rest) === typed.at(-1 - rest)) rest += 1;
  const ends: readonly string[] = text.match(lineEnd) ?? [];
  const lines = typed.split('\n');
  const first = countLines(before.slice(0, start));
  const firstAfter = lines.length - 1 - countLines(before.slice(before.length - rest));
  const added = lines.length - 1 - ends.length;
  const endOf = (index: number): string => {
    if (index < first || added === 0) return ends[index] ?? '';
    return (index >= firstAfter ? ends[index - added] : (ends[first] ?? ends.at(-1))) ?? '\n';
  };
  return lines
    .map((line, index) => {
      if (index === lines.length - 1) return line;
      // A CR and the LF of an empty line would become one line end.
      const wouldJoin =
        endOf(index) === '\r' && lines[index + 1] === '' && index + 2 < lines.length && endOf(index + 1) === '\n';
      return line + (wouldJoin ? '\r\n' : endOf(index));
    })
    .join('');
}

function countLines(text: string): number {
  return text.split('\n').length - 1;
}
