/** The geometry of the ring. Positions are turns: 0 to 1, clockwise from the top. The centre is at 0, 0. */
import type { Owner, Partition } from '../api/types.ts';

export const outerRadius = 180;
const innerRadius = 116;
const trackGap = 2.5;
/** More slices would be thinner than a pixel. Each slice then shows the first of its partitions. */
export const maxSlices = 512;

export interface Shape {
  readonly owner: Owner;
  readonly path: string;
}

export function pointAt(turn: number, radius: number): readonly [x: number, y: number] {
  const angle = 2 * Math.PI * turn;
  return [Math.round(100 * radius * Math.sin(angle)) / 100, Math.round(-100 * radius * Math.cos(angle)) / 100];
}

/** The part of a band between two positions. It is drawn in halves, because an arc cannot be a whole circle. */
function band(from: number, to: number, inner: number, outer: number): string {
  const middle = (from + to) / 2;
  const arc = (turn: number, radius: number, sweep: 0 | 1): string =>
    `A${radius} ${radius} 0 0 ${sweep} ${pointAt(turn, radius).join(' ')}`;
  const there = `M${pointAt(from, outer).join(' ')}${arc(middle, outer, 1)}${arc(to, outer, 1)}`;
  return `${there}L${pointAt(to, inner).join(' ')}${arc(middle, inner, 0)}${arc(from, inner, 0)}Z`;
}

/** Outlines one partition across all tracks. */
export function wedge(partition: number, count: number): string {
  const margin = 0.001;
  return band(partition / count - margin, (partition + 1) / count + margin, innerRadius - 2, outerRadius + 2);
}

/** The outer track has the first owners, the next one the second. Neighbours with the same owner become one piece. */
export function shapesOf(partitions: readonly Partition[]): Shape[] {
  const tracks = partitions.reduce((most, { owners }) => Math.max(most, owners.length), 1);
  const width = (outerRadius - innerRadius + trackGap) / tracks;
  const slices = Math.min(partitions.length, maxSlices);
  const gap = slices > 256 ? 0 : 0.0003;
  const pieces: Shape[] = [];
  for (let track = 0; track < tracks; track += 1) {
    const ownerAt = (slice: number): Owner | undefined =>
      partitions[(slice * partitions.length) / slices]?.owners[track];
    const outer = outerRadius - track * width;
    for (let [first, end] = [0, 1]; end <= slices; end += 1) {
      const owner = ownerAt(first);
      if (ownerAt(end) === owner) continue;
      const path = band(first / slices + gap, end / slices - gap, outer - width + trackGap, outer);
      if (owner !== undefined) pieces.push({ owner, path });
      first = end;
    }
  }
  return joinByOwner(pieces);
}

/** Marks outside the ring for the member that gets a copy: long while the copy moves, short while it waits. */
export function marksOf(partitions: readonly Partition[]): Shape[] {
  const slices = Math.min(partitions.length, maxSlices);
  const marks = new Map<number, Shape>();
  partitions.forEach(({ owners, goal, step }, at) => {
    const slice = Math.floor((at * slices) / partitions.length);
    if (goal === undefined || (step === undefined && marks.has(slice))) return;
    const owner = step?.to ?? goal.find((name) => !owners.includes(name)) ?? null;
    const inner = outerRadius + 6;
    marks.set(slice, {
      owner,
      path: band((slice + 0.25) / slices, (slice + 0.75) / slices, inner, inner + (step ? 13 : 2.5)),
    });
  });
  return joinByOwner([...marks.values()]);
}

/** With one shape for each owner, the drawing has few elements. */
function joinByOwner(pieces: readonly Shape[]): Shape[] {
  const paths = new Map<Owner, string>();
  for (const { owner, path } of pieces) paths.set(owner, (paths.get(owner) ?? '') + path);
  return [...paths].map(([owner, path]) => ({ owner, path }));
}

/** Returns undefined if the point is not on the ring. */
export function partitionAt(x: number, y: number, count: number): number | undefined {
  const radius = Math.hypot(x, y);
  if (radius < innerRadius - 4 || radius > outerRadius + 20) return undefined;
  return Math.floor(((Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1) * count);
}
