import { formatNumber } from '../report/formatting.ts';
import { drawChart } from '../report/line-chart.ts';
import { figures, type SustainedData } from './sustained-report.ts';

/** Draws each figure over time, with one line for each system. */
export function plotWindows(data: SustainedData): string {
  const { systems } = data;
  return drawChart({
    title: 'Latency, space, written bytes and memory under sustained overwrites and reads',
    legend: Object.fromEntries(
      systems.map(({ engine, bestPerSecond }) => [
        engine,
        `${engine}, ${formatNumber(bestPerSecond / 2)} operations a second`,
      ]),
    ),
    columns: 1,
    width: 620,
    height: 100,
    panels: figures.map(({ label, read }) => ({
      label,
      lines: systems.map(({ engine, windows }) => ({
        engine,
        points: windows.map((window) => [window.seconds, read(window, data)] as const),
      })),
    })),
    formatX: (seconds) => `${seconds} s`,
    formatY: formatNumber,
  });
}
