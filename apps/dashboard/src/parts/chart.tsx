/** A live line chart. Its legend shows the latest figures as text, or those under the pointer. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatClock, formatRate } from '../base/format.ts';
import type { Figure, Sample } from '../cluster/history.ts';
import { Card } from './layout.tsx';

interface Line {
  readonly figure: Figure;
  readonly label: string;
  readonly colour: string;
  /** It is not drawn where it stays at zero. */
  readonly hidesZero?: boolean;
  /** The legend leaves it out while all its values are zero. */
  readonly isOptional?: boolean;
}

export interface ChartKind {
  readonly title: string;
  readonly unit: string;
  readonly lines: readonly Line[];
  /** Rates in another unit than the axis. Only the legend shows them. */
  readonly counts?: readonly Pick<Line, 'figure' | 'label'>[];
  readonly format: (value: number) => string;
  /** The axis reaches at least this high, so that the noise of an idle cluster stays flat. */
  readonly minTop: number;
}

const height = 116;
const shortestWindowMs = 30_000;

export function Chart({ kind, history }: { readonly kind: ChartKind; readonly history: readonly Sample[] }): VNode {
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [pointed, setPointed] = useState<number | undefined>(undefined);
  useLayoutEffect(() => {
    const element = holder.current;
    if (element === null) return undefined;
    const made = (plot.current = new uPlot(optionsOf(kind, element, setPointed), dataOf(kind, history), element));
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [kind]);
  useLayoutEffect(() => plot.current?.setData(dataOf(kind, history)), [history]);
  const shown = history.at(pointed ?? -1);
  const named = kind.lines.filter(({ figure, isOptional }) => !isOptional || history.some((sample) => sample[figure]));
  return (
    <Card title={kind.title} class="chart" aside={pointed !== undefined && shown ? formatClock(shown.atMs) : kind.unit}>
      <dl class="legend">
        {named.map(({ figure, label, colour }) => (
          <div key={figure}>
            <dt>
              <i class="swatch" style={{ background: colour }} />
              {label}
            </dt>
            <dd>{shown?.[figure] === undefined ? '–' : kind.format(shown[figure])}</dd>
          </div>
        ))}
        {kind.counts?.map(({ figure, label }) => (
          <div key={figure}>
            <dt>{label}</dt>
            <dd>{shown?.[figure] === undefined ? '–' : formatRate(shown[figure])}</dd>
          </div>
        ))}
      </dl>
      <div ref={holder} class="plot" aria-hidden="true" />
    </Card>
  );
}

function dataOf({ lines }: ChartKind, history: readonly Sample[]): uPlot.AlignedData {
  const valuesOf = ({ figure, hidesZero }: Line): (number | null)[] =>
    history.map((sample, at) => {
      const isFlat = [history[at - 1], sample, history[at + 1]].every((near) => !near?.[figure]);
      return hidesZero && isFlat ? null : (sample[figure] ?? null);
    });
  return [history.map(({ atMs }) => atMs), ...lines.map(valuesOf)];
}

/** Rounds up to 1, 2, 4, 6 or 8 times a power of ten, so that its half is a round number too. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

/** A value between two gaps has no line, so it gets a dot. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const values = Array.from(data[series] ?? []);
  const has = (at: number): boolean => typeof values[at] === 'number';
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

function optionsOf(kind: ChartKind, element: HTMLElement, point: (index: number | undefined) => void): uPlot.Options {
  // A canvas cannot use CSS variables. These are read at each drawing, so they follow the theme.
  const stroke = (): string => getComputedStyle(element).color;
  const grid = { stroke: (): string => getComputedStyle(element).borderTopColor, width: 1 };
  const axis = { stroke, font: '10.5px Inter, system-ui, sans-serif', ticks: { show: false }, gap: 4 };
  return {
    ...{ width: element.clientWidth, height, ms: 1, padding: [8, 2, 0, 0], legend: { show: false } },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    hooks: { setCursor: [({ cursor }) => point(cursor.idx ?? undefined)] },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times[times.length - 1] ?? Date.now();
          return [Math.min(times[0] ?? last, last - shortestWindowMs), last];
        },
      },
      y: { range: (_plot, _min, max) => [0, roundUp(Math.max(kind.minTop, (max ?? 0) * 1.05))] },
    },
    axes: [
      {
        ...axis,
        size: 22,
        gap: 6,
        grid: { show: false },
        // Labels stay clear of the edges, where they would be cut.
        splits: (_plot, _axis, from, to) => [0.2, 0.8].map((part) => from + (to - from) * part),
        values: (_plot, times) => times.map(formatClock),
      },
      {
        ...axis,
        size: 46,
        grid,
        splits: (_plot, _axis, _from, top) => [0, top / 2, top],
        values: (_plot, values) => values.map((value) => (value === 0 ? '0' : kind.format(value))),
      },
    ],
    series: [
      {},
      ...kind.lines.map(({ colour }) => ({
        stroke: colour,
        fill: `${colour}14`,
        width: 1.5,
        points: { show: false, filter: lonePoints, size: 4, fill: colour },
      })),
    ],
  };
}
