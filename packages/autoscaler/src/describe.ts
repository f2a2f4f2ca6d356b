/** Puts the figures of a decision into words. */
import type { Measure } from './options.ts';

export const percent = (part: number): string => `${Math.round(part * 100)} %`;

export const figures: Readonly<Record<Measure, (value: number) => string>> = {
  operations: (value) => String(Math.round(value)),
  loop: percent,
  disk: percent,
  latencyMs: (value) => `${Math.round(value)} ms`,
  diskLoad: percent,
  refused: (value) => `${(value * 100).toFixed(1)} %`,
  overloaded: percent,
};

/** Describes the average of all members. */
export const ofAll: Readonly<Record<Measure, (figure: string) => string>> = {
  operations: (figure) => `${figure} operations a second for each node`,
  loop: (figure) => `event loops at work ${figure} of the time`,
  disk: (figure) => `disks ${figure} full`,
  latencyMs: (figure) => `a p99 read latency of ${figure}`,
  diskLoad: (figure) => `disks ${figure} busy`,
  refused: (figure) => `${figure} of the requests refused as busy`,
  overloaded: (figure) => `nodes short of CPU time ${figure} of the time`,
};

/** Describes one member. */
export const ofOne: Readonly<Record<Measure, (member: string, figure: string) => string>> = {
  operations: (member, figure) => `${figure} operations a second for ${member}`,
  loop: (member, figure) => `the event loop of ${member} at work ${figure} of the time`,
  disk: (member, figure) => `the disk of ${member} ${figure} full`,
  latencyMs: (member, figure) => `a p99 read latency of ${figure} at ${member}`,
  diskLoad: (member, figure) => `the disk of ${member} ${figure} busy`,
  refused: (member, figure) => `${figure} of the requests refused as busy by ${member}`,
  overloaded: (member, figure) => `${member} short of CPU time ${figure} of the time`,
};

export function inSeconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

export function inWords(ms: number): string {
  if (ms <= 300_000) return inSeconds(ms);
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}
