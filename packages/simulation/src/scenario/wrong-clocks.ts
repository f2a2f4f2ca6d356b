/**
 * Where values have a time to live, some clocks are always wrong, by up to ten days: of a minority of the nodes, for else nobody
 * could say what time it is. They are set before, during and after restarts.
 */
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { FaultEpisode, RestartEpisode } from './fault-plan.ts';

const mostMs = 10 * 86_400_000;

/** The nodes whose clocks may be wrong; the others' are right but for where they start. */
export function drawWrongClocks(random: SeededRandom, nodes: readonly string[]): ReadonlySet<string> {
  return new Set(random.shuffled(nodes).slice(0, Math.floor((nodes.length - 1) / 2)));
}

/** The plan with every fault of a node's clock at one of those, and with restarts around which their clocks are set. */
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
      const byMs = () => random.pick([0, -1, 1]) * random.logBetween(1000, mostMs);
      return { kind: 'restart', at, until: at + downMs, machine, downMs, clockByMs: [byMs(), byMs(), byMs()] };
    }),
  );
  return [...moved, ...restarts].sort((a, b) => a.at - b.at);
}
