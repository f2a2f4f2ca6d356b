/** The loads that the model runs. Times are in seconds, and a load of 1 saturates one node. */
import { readFileSync } from 'node:fs';
import { UsageError } from '../command-line.ts';

export const minute = 60;
export const hour: number = 60 * minute;
export const day: number = 24 * hour;

export interface Case {
  readonly days: number;
  /** The number of nodes at the start. Default 3. */
  readonly nodes?: number;
  readonly load: (time: number) => number;
  /** Further load on one key. */
  readonly hotLoad?: (time: number) => number;
  /** The distinct data, if the case does not take it from the command line. */
  readonly gb?: (time: number) => number;
  /** True while the first node is down. */
  readonly isDown?: (time: number) => boolean;
  /** In how many zones, from the first one on, a server can start. Default: in all. With 0, the servers wait. */
  readonly openZones?: (time: number) => number;
}

/** True between these hours of each day. */
export function isBetween(time: number, from: number, to: number): boolean {
  return time % day >= from * hour && time % day < to * hour;
}

/** Rises from 7 to 9, and falls from 18 to 20, on five of seven days. */
function officeHours(time: number): number {
  const hours = (time % day) / hour;
  const isWeekend = (time / day) % 7 >= 5;
  return isWeekend ? 0 : Math.max(0, Math.min(1, (hours - 7) / 2, (20 - hours) / 2));
}

export const caseNames = [
  'wave',
  'office',
  'opening',
  'step',
  'decline',
  'spike',
  'lull',
  'bursts',
  'hot',
  'filling',
  'still',
  'reboot',
  'peaks',
  'forewarned',
  'crashing',
  'full-zone',
  'no-servers',
  'one-zone',
  'one-zone-steady',
] as const;
export type CaseName = (typeof caseNames)[number];

export const cases: Readonly<Record<CaseName, Case>> = {
  wave: { days: 7, load: (time) => 2.7 - 1.6 * Math.cos((2 * Math.PI * time) / day) },
  office: { days: 10, load: (time) => 0.3 + 4 * officeHours(time) },
  opening: { days: 7, load: (time) => (isBetween(time, 9, 17) ? 4.3 : 0.3) },
  step: { days: 1, load: (time) => (time < hour ? 0.4 : 6) },
  decline: { days: 14, nodes: 9, load: (time) => (time < day ? 4 : 0.3) },
  spike: { days: 1, load: (time) => (isBetween(time, 2, 2.025) ? 2 : 0.3) },
  lull: { days: 1, nodes: 6, load: (time) => (isBetween(time, 2, 2.25) ? 0 : 1.6) },
  bursts: { days: 1, load: (time) => (time % minute < 50 ? 3.6 : 0.3) },
  hot: { days: 1, nodes: 6, load: () => 0.6, hotLoad: (time) => (time > hour ? 3 : 0) },
  filling: { days: 30, load: () => 0.1, gb: (time) => 650 + (10 * time) / day },
  still: { days: 7, nodes: 6, load: () => 0.1, gb: () => 870 },
  reboot: { days: 1, load: () => 0.3, isDown: (time) => isBetween(time, 1, 1.1) },
  peaks: { days: 7, nodes: 6, load: (time) => ((time + hour) % (6 * hour) < 10 * minute ? 4.2 : 0.85) },
  forewarned: { days: 1, load: (time) => (time >= 4 * hour ? 4.5 : isBetween(time, 2, 2.17) ? 2.2 : 0.5) },
  crashing: { days: 1, nodes: 6, load: () => 5.5, isDown: (time) => time % 20 === 10 },
  'full-zone': {
    days: 1,
    load: (time) => (time < hour ? 0.4 : 4),
    openZones: (time) => (isBetween(time, 1, 2) ? 2 : 3),
  },
  'no-servers': {
    days: 1,
    load: (time) => (isBetween(time, 1, 2) ? 2 : 0.3),
    openZones: (time) => (time < 6 * hour ? 0 : 3),
  },
  'one-zone': { days: 14, load: (time) => 0.3 + 4 * officeHours(time), openZones: () => 1 },
  'one-zone-steady': { days: 14, load: () => 4, openZones: () => 1 },
};

/** Reads a file with one line for each minute. @throws UsageError */
export function readTrace(file: string): number[] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    throw new UsageError(`--trace cannot be read: ${(error as Error).message}`);
  }
  return text
    .trimEnd()
    .split('\n')
    .map((line, at) => {
      const load = Number(line);
      if (line.trim() !== '' && load >= 0 && Number.isFinite(load)) return load;
      throw new UsageError(
        `line ${at + 1} of ${file} must be a load of 0 or more, got ${JSON.stringify(line.slice(0, 40))}`,
      );
    });
}

export function caseOfTrace(minutes: readonly number[]): Case {
  return { days: (minutes.length * minute) / day, load: (time) => minutes[Math.floor(time / minute)] ?? 0 };
}
