/** Draws each figure over time, as an SVG that is readable on light and dark pages. */
import { formatNumber } from '../report/formatting.ts';
import { type Figure, figures, type SustainedData } from './sustained-report.ts';

const frame = { left: 70, top: 44, right: 30 };
const panel = { width: 620, height: 100, gap: 56 };

const style = `
  text { font: 13px ui-sans-serif, system-ui, sans-serif; fill: #768390; }
  .grid { stroke: #8b949e; stroke-opacity: 0.25; }
  polyline { fill: none; stroke-width: 2; stroke-linejoin: round; }
  .ours { stroke: #2f81f7; }
  .mongodb { stroke: #d4690f; }`;

/** One panel for each figure, and in it one line for each system. */
export function plotWindows(data: SustainedData): string {
  const width = frame.left + panel.width + frame.right;
  const height = frame.top + figures.length * (panel.height + panel.gap);
  const legend = data.systems.map(({ engine, bestPerSecond }, index) => {
    const x = frame.left + 300 * index;
    const label = `${engine}, ${formatNumber(bestPerSecond / 2)} operations a second`;
    return `<polyline class="${engine}" points="${x},20 ${x + 20},20"/><text x="${x + 26}" y="24">${label}</text>`;
  });
  const panels = figures.flatMap((figure, index) =>
    drawPanel(figure, frame.top + 24 + index * (panel.height + panel.gap), data),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img" aria-labelledby="title">`,
    '<title id="title">Latency, space, written bytes and memory under sustained overwrites and reads</title>',
    `<style>${style}\n</style>`,
    ...legend,
    ...panels,
    '</svg>\n',
  ].join('\n');
}

function drawPanel({ label, read }: Figure, top: number, data: SustainedData): string[] {
  const all = data.systems.flatMap(({ windows }) => windows);
  const maxSeconds = Math.max(...all.map(({ seconds }) => seconds));
  const maxValue = Math.max(Number.MIN_VALUE, ...all.map((window) => read(window, data)));
  const x = (seconds: number): number => Math.round(frame.left + (seconds / maxSeconds) * panel.width);
  const y = (value: number): number => Math.round(top + (1 - value / maxValue) * panel.height);
  const axes = [0, 0.5, 1].flatMap((share) => {
    const [value, seconds] = [share * maxValue, share * maxSeconds];
    return [
      `<line class="grid" x1="${x(0)}" x2="${x(maxSeconds)}" y1="${y(value)}" y2="${y(value)}"/>`,
      `<text x="${x(0) - 8}" y="${y(value) + 4}" text-anchor="end">${formatNumber(value)}</text>`,
      `<text x="${x(seconds)}" y="${y(0) + 18}" text-anchor="middle">${seconds} s</text>`,
    ];
  });
  const lines = data.systems.map(({ engine, windows }) => {
    const points = windows.map((window) => `${x(window.seconds)},${y(read(window, data))}`);
    return `<polyline class="${engine}" points="${points.join(' ')}"/>`;
  });
  return [`<text x="${frame.left}" y="${top - 10}" font-weight="600">${label}</text>`, ...axes, ...lines];
}
