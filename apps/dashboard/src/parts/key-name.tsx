import type { VNode } from 'preact';

/** In characters. A part keeps its beginning, however narrow the row is. */
const leastWidth = 9;

/** A key on one line. If it does not fit, each part from `splitKeys` is cut at its end, and the last part is cut last. */
export function KeyName({ parts }: { readonly parts: readonly string[] }): VNode {
  const whole = parts.join('');
  if (parts.length === 1)
    return (
      <span class="mono key-name" title={whole}>
        {whole}
      </span>
    );
  const least = `min(${leastWidth}ch, 25%)`;
  const widths = parts.slice(0, -1).map(({ length }) => (length > leastWidth ? least : `${length}ch`));
  const last = { flex: 'none', maxWidth: `calc(100% - ${widths.join(' - ')})` };
  return (
    // Without the label, a screen reader would put spaces between the parts.
    <span class="mono key-name split" title={whole} role="group" aria-label={whole}>
      {parts.map((part, at) => (
        <span
          key={at}
          style={at === widths.length ? last : part.length > leastWidth ? { minWidth: least } : { flex: 'none' }}
        >
          {part}
        </span>
      ))}
    </span>
  );
}
