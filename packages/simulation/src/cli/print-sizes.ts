/** Formats the figures of clusters of several sizes as a Markdown table. */
import type { SizeFigures } from '../size/measure-size.ts';

export const sizesHead: readonly string[] = [
  '| members | topology | messages a second | bytes a second | all agree after | all notice a death after |',
  '| ---: | ---: | ---: | ---: | ---: | ---: |',
];

export function sizeRow({ members, topologyBytes, messages, bytes, agreedMs, noticedMs }: SizeFigures): string {
  const figures = [
    members,
    kilobytes(topologyBytes),
    Math.round(messages),
    kilobytes(bytes),
    `${Math.round(agreedMs)} ms`,
    `${(noticedMs / 1000).toFixed(1)} s`,
  ];
  return `| ${figures.join(' | ')} |`;
}

function kilobytes(bytes: number): string {
  return `${(bytes / 1000).toFixed(1)} kB`;
}
