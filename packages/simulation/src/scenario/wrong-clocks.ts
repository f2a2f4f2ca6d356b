/**
 * In runs with times to live or locks, a minority of the nodes has clocks that are wrong by up to ten days. With a wrong
 * majority no node could know the time. The clocks are set before, during and after restarts.
 */
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { FaultEpisode, RestartEpisode } from './fault-plan.ts';

const maxOffsetMs = 10 * 86_400_000;

/** Draws the nodes whose clocks may be wrong. The other clocks have only their initial offset. */
export function drawWrongClocks(random: SeededRandom, nodes: readonly string[]): ReadonlySet<string> {
  return new Set(random.shuffled(nodes).slice(0, Math.floor((nodes.length - 1) / 2)));
}

/**
 * Moves every clock fault of a node to one of the `wrong` nodes, and adds restarts around which their clocks are set.
 */
export function withWrongClocks(
  random: SeededRandom,
  plan: readonly FaultEpisode[],
  { wrong, nodes, durationMs }: { wrong: ReadonlySet<string>; nodes: readonly string[]; durationMs: number },
): FaultEpisode[] {
  const machines = [...wrong];
  const moved = plan.map((episode) => {
    const isClock = episode.kind === 'clock-skew' || episode.kind === 'clock-jump';
    const index = isClock ? nodes.indexOf(episode.machine) : -1;
    return index < 0 ? episode : { ...episode, machine: machines[index % machines.length] ?? '' };
  }) as FaultEpisode[];
  const restarts = machines.flatMap((machine) =>
    Array.from({ length: random.integer(1, 3) }, (): RestartEpisode => {
      const at = random.between(0, 0.8 * durationMs);
      const downMs = random.logBetween(10, 5000);
      const byMs = () => random.pick([0, -1, 1]) * random.logBetween(1000, maxOffsetMs);
      return { kind: 'restart', at, until: at + downMs, machine, downMs, clockByMs: [byMs(), byMs(), byMs()] };
    }),
  );
  return [...moved, ...restarts].sort((a, b) => a.at - b.at);
}

/**
 * Restarts each `wrong` node with a clock that is behind, while a node with a right clock is down. The restarted node then hears too few
 * clocks to correct its own. Independent faults rarely meet in this way.
 */
export function drawUncorrectedRestarts(
  random: SeededRandom,
  { wrong, nodes, durationMs }: { wrong: ReadonlySet<string>; nodes: readonly string[]; durationMs: number },
): RestartEpisode[] {
  const right = nodes.filter((node) => !wrong.has(node));
  return [...wrong].flatMap((machine) => {
    const at = random.between(0, 0.6 * durationMs);
    const restart = (name: string, downMs: number, byMs: number): RestartEpisode => {
      return { kind: 'restart', at, until: at + downMs, machine: name, downMs, clockByMs: [0, byMs, 0] };
    };
    return [
      restart(random.pick(right), random.between(0.2, 0.4) * durationMs, 0),
      restart(machine, random.logBetween(10, 2000), -random.logBetween(10_000, maxOffsetMs)),
    ];
  });
}
