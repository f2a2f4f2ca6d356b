/** The rules of the scheduler of background work, checked in virtual time. */
import type { Violation } from '../history/history.ts';
import type { Call, PhaseFigures } from '../overload/calls.ts';

/** The longest times for a backlog, which takes the returning node up to 5 s of CPU time. */
export const maxSeconds = { idle: 20, overloaded: 120 } as const;
/** The share of the best rate that requests keep. */
const requestShare = 0.6;

type Phases = Readonly<Record<'best' | 'idle' | 'overloaded', PhaseFigures>>;

export function checkRecovery({ best, idle, overloaded }: Phases, calls: readonly Call[]): Violation[] {
  const violations: Violation[] = [];
  const violated = (check: string, message: string): void => void violations.push({ check, operations: [], message });
  const lastsLonger = ({ from, to }: PhaseFigures, seconds: number): boolean => to - from > 1000 * seconds;
  if (lastsLonger(idle, maxSeconds.idle)) {
    violated('uses-idle-capacity', `beside a few requests, a backlog took more than ${maxSeconds.idle} s`);
  }
  if (lastsLonger(overloaded, maxSeconds.overloaded)) {
    violated('background-ends', `under overload, a backlog took more than ${maxSeconds.overloaded} s`);
  }
  if (overloaded.perSecond < requestShare * best.perSecond) {
    const rates = `${overloaded.perSecond.toFixed(1)} calls a second succeeded, and ${best.perSecond.toFixed(1)} without it`;
    violated('requests-keep-share', `beside background work ${rates}`);
  }
  const unknown = calls.filter(({ outcome }) => outcome === 'unknown');
  if (unknown.length > 0) violated('knows-outcomes', `${unknown.length} outcomes are unknown`);
  return violations;
}
