/** Plots throughput and p99 over time, with a column for each event. */
import type { Run } from '../report/describe.ts';
import { drawChart, type Mark, type Panel, type Point } from '../report/line-chart.ts';
import type { Round } from './elastic-run.ts';
import { type Engine, engineNames, type Rounds } from './elastic-targets.ts';
import type { Measured, Window } from './test-bed.ts';

interface Course {
  /** They follow each other without a gap. */
  readonly phases: readonly Measured[];
  /** The moments that all engines share. */
  readonly marks: readonly Mark[];
  /** When the event was over, in seconds since the first phase began. */
  readonly overAt: number;
}

interface Story {
  readonly title: string;
  readonly ending: string;
  readonly courseOf: (round: Round) => Course | undefined;
}

const stories: readonly Story[] = [
  {
    title: 'A node fails',
    ending: 'caught up',
    courseOf({ realTime }) {
      if (realTime?.failure === undefined) return undefined;
      const [{ steady }, { dead, catchingUp }] = [realTime, realTime.failure];
      const backAt = steady.seconds + dead.seconds;
      const marks = [
        { x: steady.seconds, label: 'killed' },
        { x: backAt, label: 'restarted' },
      ];
      return { phases: [steady, dead, catchingUp], marks, overAt: backAt + catchingUp.seconds };
    },
  },
  {
    title: 'Three saturated nodes double',
    ending: 'joined',
    courseOf({ saturation }) {
      if (saturation === undefined) return undefined;
      const { before, doubling, after } = saturation;
      const marks = [{ x: before.seconds, label: 'three start' }];
      return { phases: [before, doubling, after], marks, overAt: before.seconds + doubling.seconds };
    },
  },
];

const measures: Readonly<Record<string, (window: Window) => number | undefined>> = {
  'calls/s': ({ done, seconds }) => done / seconds,
  'p99 in ms': ({ p99Us }) => (p99Us === undefined ? undefined : p99Us / 1000),
};

/** The last window of a phase can be too short for a rate or a percentile. */
const shortestWindowSeconds = 0.9;

/** For each event and engine, it draws the round in which the event took the median time. */
export function plotElastic(rounds: Rounds, versions: Run['versions']): string {
  const columns = stories
    .map((story) => ({ story, courses: engineNames.flatMap((engine) => medianCourse(story, engine, rounds[engine])) }))
    .filter(({ courses }) => courses.length > 0);
  const panels = Object.entries(measures).flatMap(([unit, measure]) =>
    columns.map(
      ({ story, courses }): Panel => ({
        label: `${story.title}: ${unit}`,
        lines: courses.map(({ engine, phases }) => ({ engine, points: pointsOf(phases, measure) })),
        marks: [
          ...(courses[0]?.marks ?? []),
          ...courses.map(({ engine, overAt }) => ({ x: overAt, label: story.ending, engine })),
        ],
      }),
    ),
  );
  const measured = engineNames.filter((engine) => rounds[engine].length > 0);
  return drawChart({
    title: 'Throughput and latency while a cluster loses a node and grows',
    legend: Object.fromEntries(measured.map((engine) => [engine, versions[engine] ?? engine])),
    columns: Math.max(1, columns.length),
    width: 280,
    height: 150,
    panels,
    formatX: (seconds) => `${seconds} s`,
    formatY: (value) => value.toLocaleString('en-US'),
  });
}

function medianCourse(story: Story, engine: Engine, rounds: readonly Round[]): (Course & { engine: Engine })[] {
  const courses = rounds.flatMap((round) => story.courseOf(round) ?? []).sort((a, b) => a.overAt - b.overAt);
  const middle = courses[courses.length >> 1];
  return middle === undefined ? [] : [{ ...middle, engine }];
}

function pointsOf(phases: readonly Measured[], measure: (window: Window) => number | undefined): Point[] {
  const points: Point[] = [];
  let elapsed = 0;
  for (const window of phases.flatMap(({ windows }) => windows)) {
    const value = measure(window);
    const middle = elapsed + window.seconds / 2;
    if (value !== undefined && window.seconds >= shortestWindowSeconds) points.push([middle, value]);
    elapsed += window.seconds;
  }
  return points;
}
