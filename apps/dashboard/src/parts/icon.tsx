import type { VNode } from 'preact';

/** Strokes on a grid of 16 by 16. */
const paths = {
  overview: 'M1.5 8.5h3l2-5.5 3 10 2-4.5h3',
  ring: 'M9.8 2.3a6 6 0 0 1 4.1 7M12.4 12.1a6 6 0 0 1-8.8 0M2.1 9.3a6 6 0 0 1 4.1-7',
  requests: 'M2 3.5h12M2 8h8M2 12.5h4.5',
  keys: 'M5 14a3 3 0 1 0 0-6 3 3 0 0 0 0 6ZM7.2 8.8 13.5 2.5M11.5 4.5l2 2',
  'try-it': 'M9 1.5 3 9h4.5L7 14.5 13 7H8.5Z',
  good: 'M8 14.5a6.5 6.5 0 1 0 0-13 6.5 6.5 0 0 0 0 13ZM5.3 8.2l1.9 1.9 3.5-4',
  warning: 'M8 2 1.5 13.5h13ZM8 6.5v3.2M8 11.6v.1',
  bad: 'M8 14.5a6.5 6.5 0 1 0 0-13 6.5 6.5 0 0 0 0 13ZM8 4.8v3.7M8 11v.1',
  neutral: 'M8 14.5a6.5 6.5 0 1 0 0-13 6.5 6.5 0 0 0 0 13ZM8 7.5v3.7M8 4.9V5',
  lock: 'M3.5 7h9v7h-9ZM5.5 7V4.5a2.5 2.5 0 0 1 5 0V7',
  search: 'M7 12A5 5 0 1 0 7 2a5 5 0 0 0 0 10ZM10.7 10.7 14 14',
  plus: 'M8 3v10M3 8h10',
  play: 'M4.5 2.5v11l9-5.5Z',
  pause: 'M5.5 3v10M10.5 3v10',
  again: 'M13.5 8a5.5 5.5 0 1 1-1.9-4.2M12 1.5v2.7H9.3',
  left: 'M10 3.5 5.5 8l4.5 4.5',
  right: 'M6 3.5 10.5 8 6 12.5',
  clock: 'M8 14A6 6 0 1 0 8 2a6 6 0 0 0 0 12ZM8 4.8V8l2 1.5',
  theme: 'M8 14A6 6 0 1 0 8 2a6 6 0 0 0 0 12ZM8 2v12M8 5.5h5.3M8 8h6M8 10.5h5.3',
} as const;

export type IconName = keyof typeof paths;

export function Icon({ name }: { readonly name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
