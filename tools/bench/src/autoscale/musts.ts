/** The upper limits for the cases. */
import type { CaseName } from './cases.ts';
import type { ModelSetting, Outcome } from './model-run.ts';

export interface Must extends ModelSetting {
  readonly name: CaseName;
  readonly limits: Partial<Outcome>;
}

type Limits = Partial<Record<CaseName, Partial<Outcome>>>;

function mustsOf(setting: ModelSetting, byCase: Limits): Must[] {
  return Object.entries(byCase).map(([name, limits]) => ({ name: name as CaseName, ...setting, limits }));
}

/** Release 0.8.0 had these mean servers with small data. It may cost a tenth more. */
const aTenthMore = (meanServers: number): Partial<Outcome> => ({ meanServers: Math.round(110 * meanServers) / 100 });

export const musts: readonly Must[] = [
  ...mustsOf(
    { gb: 200, zones: 3 },
    {
      wave: { overloadMinutes: 0, meanServers: 12 },
      office: { afterFirstDay: 0, meanServers: 10.5 },
      opening: { afterFirstDay: 0, meanServers: 10.5 },
      step: { overloadMinutes: 85 },
      decline: { meanServers: 5 },
      spike: { movedGb: 0 },
      lull: { movedGb: 0 },
      bursts: { overloadMinutes: 45 },
      hot: { joins: 0 },
      filling: { movedGb: 1500 },
      still: { movedGb: 0 },
      reboot: { movedGb: 0 },
      // Only the first peak adds servers.
      peaks: { overloadMinutes: 0, joins: 9 },
      forewarned: { overloadMinutes: 0 },
      crashing: { overloadMinutes: 30 },
      'full-zone': { overloadMinutes: 150 },
      'no-servers': { movedGb: 0 },
      'one-zone': { meanServers: 10.5 },
      'one-zone-steady': { meanServers: 18 },
    },
  ),
  // Without zones, no case may have more overload than it had with release 0.8.0.
  ...mustsOf(
    { gb: 200, zones: 0 },
    {
      wave: { overloadMinutes: 0 },
      office: { overloadMinutes: 3 },
      opening: { overloadMinutes: 472 },
      step: { overloadMinutes: 93 },
      decline: { overloadMinutes: 0 },
      spike: { overloadMinutes: 0 },
      lull: { overloadMinutes: 0 },
      bursts: { overloadMinutes: 1200 },
      hot: { overloadMinutes: 1380, joins: 0 },
      filling: { overloadMinutes: 0 },
      still: { overloadMinutes: 0 },
      reboot: { overloadMinutes: 0 },
    },
  ),
  ...mustsOf({ gb: 1, zones: 3 }, { wave: aTenthMore(10.7), office: aTenthMore(7.4), opening: aTenthMore(7.2) }),
  ...mustsOf({ gb: 1, zones: 0 }, { wave: aTenthMore(10.7), office: aTenthMore(7.5), opening: aTenthMore(7.2) }),
];

/** Returns the figures that exceed their limits, in words. */
export function missesOf({ limits }: Must, outcome: Outcome): string[] {
  return (Object.entries(limits) as [keyof Outcome, number][])
    .filter(([figure, limit]) => !(outcome[figure] <= limit))
    .map(([figure, limit]) => `${figure} is ${outcome[figure].toFixed(2)}, above ${limit}`);
}
