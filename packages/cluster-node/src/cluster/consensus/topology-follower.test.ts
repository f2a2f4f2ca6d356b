import { beforeEach, describe, expect, it } from 'vitest';
import { VirtualTime } from '../../testing/virtual-time.ts';
import type { PeerRequest } from '../calls/peer-requests.ts';
import { TopologyFollower, type TopologyFollowerParts } from './topology-follower.ts';

describe('TopologyFollower', () => {
  let asked: PeerRequest[];
  let current: { readonly epoch: number; readonly state: { readonly voters: readonly string[] } };
  /** Of the topology that is told next. */
  let next: typeof current | Error;
  let follower: TopologyFollower;

  beforeEach(() => {
    asked = [];
    current = { epoch: 1, state: { voters: ['a', 'b', 'c'] } };
    const store = {
      get current() {
        return current;
      },
      adopt: () => {
        if (next instanceof Error) throw next;
        current = next;
      },
    };
    follower = new TopologyFollower({
      clock: new VirtualTime(),
      peers: { ask: (request: PeerRequest) => asked.push(request) },
      stateOf: () => 'alive',
      store,
    } as unknown as TopologyFollowerParts);
  });

  /** Every member that was asked tells the next topology. */
  function answer(): void {
    for (const request of asked.splice(0)) request.answered({} as never);
  }

  it('asks the voters that there are now where former ones tell of them', () => {
    const answers: unknown[] = [];
    next = { epoch: 2, state: { voters: ['c', 'd', 'e'] } };
    follower.refresh((unheard) => answers.push(unheard));
    answer();
    expect([asked.map(({ to }) => to), answers]).toEqual([['c', 'd', 'e'], []]);
    answer();
    expect(answers).toEqual([undefined]);
  });

  it('fetches a later epoch that comes in the frame right behind the topology that it asked for', () => {
    const outcomes: string[] = [];
    next = { ...current, epoch: 2 };
    follower.noteEpoch('b', 2);
    answer();
    follower.noteEpoch('b', 3);
    follower.hold(
      3,
      () => outcomes.push('served'),
      () => outcomes.push('refused'),
    );
    expect([asked.length, outcomes]).toEqual([1, []]);
  });

  it('a topology that makes no ring is told to the connection that brought it, and the next one is fetched', () => {
    const outcomes: string[] = [];
    next = new Error('no ring');
    follower.noteEpoch('b', 2);
    follower.hold(
      2,
      () => outcomes.push('served'),
      () => outcomes.push('refused'),
    );
    expect(answer).toThrow('no ring');
    expect(outcomes).toEqual(['refused']);
    follower.noteEpoch('b', 2);
    expect(asked.length).toBe(1);
  });
});
