/** Bugs in the SDK's decisions about the timestamp and the outcome of a write. */
import { type createClientWith, KvClient } from '@kv/client-sdk/core';
import { ClockCheck, clusterAt, type Ending, type NextStep, RequestOutcome } from '@kv/client-sdk/internal';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const lostConnectionIsHarmless: PlantedBug = {
  name: 'lost-connection-is-harmless',
  wrong: 'has a client that takes a write for not applied when its connection is lost',
  within: 'siblings',
  createClient: clientWith(
    class extends RequestOutcome {
      protected override isHarmless(ending: Ending): boolean {
        return ending.type === 'lost' || super.isHarmless(ending);
      }
    },
  ),
};

export const restampsRetries: PlantedBug = {
  name: 'restamps-retries',
  wrong: 'has a client that gives a retry a new timestamp, although a node may have applied the write',
  within: 'strong',
  createClient: clientWith(
    class extends RequestOutcome {
      override ended(...ending: Parameters<RequestOutcome['ended']>): NextStep {
        const next = super.ended(...ending);
        return next === 'retry' && this.isInDoubt ? 'restamp' : next;
      }

      /** Skips the SDK's own assertion, because the checkers must find the bug without it. */
      override restamped(): void {
        if (!this.isInDoubt) super.restamped();
      }
    },
  ),
};

export const trustsLateReading: PlantedBug = {
  name: 'trusts-late-reading',
  wrong: 'has a client that stamps its writes by any reading of the time, however late it was',
  within: 'timestamps',
  createClient: (ports, target) => {
    class Check extends ClockCheck {
      constructor(dependencies: ConstructorParameters<typeof ClockCheck>[0]) {
        super({ ...dependencies, clock: { lagMs: () => 0, ageMs: () => 0 } });
      }
    }
    return new KvClient(clusterAt(ports, target, { Check }));
  },
};

function clientWith(Outcome: typeof RequestOutcome): typeof createClientWith {
  return (ports, target) => new KvClient(clusterAt(ports, target, { Outcome }));
}
