import { describe, expect, it } from 'vitest';
import { Autoscaler, type AutoscalerConfig, type Decision, type MemberLoad, type Situation } from './index.ts';

const [minute, hour, day] = [60, 3600, 86_400];

interface Cluster {
  /** The distinct data. Each disk has 1,000 GB. */
  readonly gb?: number;
  /** A load of 1 saturates one node. */
  readonly load?: number;
}

/** One node for each letter, in the rack of this name. Each rack holds every key. */
function nodesIn(racks: string, { gb = 200, load = 0 }: Cluster = {}): MemberLoad[] {
  return [...racks].map((rack, at) => {
    const share = 1 / (racks.split(rack).length - 1);
    const used = Math.min(1, (load * share) / 3);
    const measures = {
      operations: used * 10_000,
      loop: 1 - Math.exp(-3 * used),
      disk: (share * gb) / 1000,
      latencyMs: 0,
    };
    return { name: `node-${at + 1}`, rack, bytes: share * gb * 1e9, ...measures };
  });
}

const withLast = (loads: MemberLoad[], more: Partial<MemberLoad>) => loads.with(-1, { ...loads.at(-1)!, ...more });

/** Returns a function that keeps a situation up for some seconds, and returns the last decision. */
function watch(options: Partial<AutoscalerConfig> = {}) {
  const autoscaler = new Autoscaler({ minMembers: 3, maxMembers: 48, ...options });
  const stepMs = (options.outAfterMs ?? Math.min(60_000, options.inAfterMs ?? 60_000)) / 6;
  let nowMs = 0;
  return (seconds: number, loads: MemberLoad[], more: Partial<Situation> = {}): Decision => {
    const decide = () => autoscaler.decide({ nowMs: (nowMs += stepMs), copies: 3, loads, ...more });
    for (let ms = stepMs; ms < seconds * 1000; ms += stepMs) decide();
    return decide();
  };
}

const quick = { inAfterMs: 60_000 };

describe('placement', () => {
  it('keeps six nodes in three racks if a leave would fill one disk', () => {
    expect(watch(quick)(5 * minute, nodesIn('abcabc', { gb: 870 }))).toMatchObject({
      members: 6,
      hold: {
        by: 'load',
        because: '5 nodes would have the disk of the busiest node 87 % full, and the target is 70 %',
      },
    });
    expect(watch(quick)(5 * minute, nodesIn('abcabc', { gb: 550 })).members).toBe(5);
  });

  it('grows by a node in each rack that needs one', () => {
    expect(watch()(70, nodesIn('abc', { gb: 720 }))).toMatchObject({ members: 6, rule: 'disk' });
    expect(watch()(70, nodesIn('abcab', { gb: 860 }))).toMatchObject({ members: 6, rule: 'disk' });
  });

  it('expects the leave of the heaviest node', () => {
    const loads = [1, 1, 1, 1, 1, 5].map((weight) => ({ operations: 0, loop: 0, latencyMs: 0, disk: 0.35, weight }));
    expect(watch(quick)(5 * minute, loads, { copies: 1 }).members).toBe(6);
    const equal = loads.map((load) => ({ ...load, weight: 5 }));
    expect(watch(quick)(5 * minute, equal, { copies: 1 }).members).toBe(5);
  });

  it('judges the worst replication factor', () => {
    const loads = nodesIn('abcabc', { gb: 870 });
    expect(watch(quick)(5 * minute, loads, { copies: 1 }).members).toBe(5);
    expect(watch(quick)(5 * minute, loads, { replicationFactors: [1, 3] }).members).toBe(6);
  });

  it('tries only one more server after the last ones have all joined one rack, until another rack gets one', () => {
    const run = watch();
    const busy = { gb: 1, load: 2 };
    expect(run(70, nodesIn('abc', busy)).members).toBe(9);
    expect(run(70, nodesIn('abcaaaaaa', busy)).members).toBe(10);
    const stopped = run(5 * minute, nodesIn('abcaaaaaaa', busy));
    expect(stopped).toMatchObject({ members: 10, rule: 'uneven' });
    expect(stopped.because).toContain('only in the smallest racks');
    expect(run(70, nodesIn('abcaaaaaaabc', { gb: 1, load: 3.4 })).members).toBe(16);
  });

  it('names the rack that lacks servers, and tries again after an hour, three hours, and so on', () => {
    const run = watch();
    const busy = { gb: 1, load: 2 };
    expect(run(70, nodesIn('abc', busy)).racks).toBeUndefined();
    expect(run(70, nodesIn('abcabab', busy))).toMatchObject({ members: 8, racks: ['c'] });
    const waits = { rule: 'uneven', racks: ['c'], because: expect.stringContaining('such as c') as string };
    expect(run(60 * minute, nodesIn('abcababa', busy))).toMatchObject({ members: 8, ...waits });
    expect(run(2 * minute, nodesIn('abcababa', busy))).toMatchObject({ members: 9, racks: ['c'] });
    expect(run(180 * minute, nodesIn('abcababaa', busy))).toMatchObject({ members: 9, ...waits });
    expect(run(2 * minute, nodesIn('abcababaa', busy)).members).toBe(10);
  });

  it('names no rack if the busy node is in the largest, or if any rack would help', () => {
    const slow = withLast(nodesIn('abca', { gb: 1 }), { diskLoad: 1 });
    expect(watch()(70, slow)).toSatisfy(({ members, racks }: Decision) => members > 4 && !racks);
    const wide = nodesIn('abcdabcdabc', { gb: 1, load: 9 });
    expect(watch()(70, wide)).toSatisfy(({ members, racks }: Decision) => members > 11 && !racks);
  });

  it.each([{ down: 1 }, { waitingFor: 'a node is silent' }])(
    'takes a node that returns for no new server: %j',
    (away) => {
      const [run, undisturbed] = [watch(), watch()];
      for (const each of [run, undisturbed]) each(minute, nodesIn('abcaa', { load: 0.5 }));
      run(minute, nodesIn('abca', { load: 0.5 }), away);
      const sizes = [run, undisturbed].map((each) => each(2 * minute, nodesIn('abcaa', { load: 3 })).members);
      expect(sizes).toEqual([12, 12]);
    },
  );

  it('remembers the wrong rack through a reboot, and forgets it as soon as a server joins a smallest one', () => {
    const run = watch();
    const busy = { gb: 1, load: 3 };
    for (const racks of ['abc', 'abcaa']) run(minute, nodesIn(racks, { gb: 1 }));
    run(minute, nodesIn('abca', { gb: 1 }), { down: 1 });
    expect(run(70, nodesIn('abcaa', busy)).members).toBe(6);
    expect(run(70, nodesIn('abcaab', busy), { isMoving: true }).members).toBe(12);
  });

  it('asks for no second leave that the caller might take from the wrong rack again', () => {
    const run = watch(quick);
    expect(run(2 * minute, nodesIn('abcabcab', { gb: 900 })).members).toBe(7);
    expect(run(2 * minute, nodesIn('abcabab', { gb: 900 })).members).toBe(8);
    expect(run(5 * minute, nodesIn('abcabcab', { gb: 900 })).members).toBe(8);
  });
});

describe('growth', () => {
  it('asks for more than three times the nodes of a saturated cluster, and says how long the moves take', () => {
    const { members, growth } = watch()(70, nodesIn('abc', { load: 6 }));
    // Each old node sends 150 GB, with a fifth of its time.
    expect({ members, growth }).toEqual({ members: 12, growth: { members: 12, ms: 5_000_000 } });
  });

  it('says how many nodes the load needs beyond the bounds or the vacancies', () => {
    const [loads, bounds] = [nodesIn('abc', { load: 6 }), { minMembers: 3, maxMembers: 3 }];
    expect(watch()(70, loads, { bounds })).toMatchObject({ members: 3, rule: 'bounds', needed: 12 });
    expect(watch()(70, loads, { vacancies: 2 })).toMatchObject({ members: 5, rule: 'bounds', needed: 12 });
  });

  it('counts a load that dips by its average, and one burst not at all', () => {
    const run = watch();
    const [high, low] = [nodesIn('abc', { gb: 1, load: 3.4 }), nodesIn('abc', { gb: 1 })];
    run(30, high);
    for (let slot = 0; slot < 20; slot += 1) expect(run(10, low).members).toBe(3);
    const sizes = [1, 2, 3].map(() => (run(30, high), run(30, low).members));
    expect(sizes).toEqual([3, 3, 6]);
  });

  it('waits for a bearable load to last if moves are slow, and says how long', () => {
    const run = watch();
    const loads = nodesIn('abc', { load: 1.4 });
    const { members, hold } = run(2 * minute, loads);
    expect({ members, by: hold?.by }).toEqual({ members: 3, by: 'delay' });
    expect(run(hold!.forMs! / 1000 - 20, loads).members).toBe(3);
    expect(run(30, loads).members).toBe(6);
    expect(watch()(70, nodesIn('abc', { gb: 1, load: 1.4 })).members).toBe(6);
    expect(watch({ outAfterMs: 60_000 })(70, loads).members).toBe(6);
  });

  const [peak, quiet] = [nodesIn('abc', { load: 2.1 }), nodesIn('abc', { load: 0.3 })];

  function afterPeakOf(seconds: number) {
    const run = watch();
    expect(run(5 * minute, peak).members).toBe(9);
    // The new nodes shorten the estimate of a move.
    run(seconds - 5 * minute, nodesIn('abcabcabc', { load: 2.1 }), { isMoving: true });
    run(20 * minute, nodesIn('abcabcabc', { load: 0.3 }), { isMoving: true });
    run(minute, quiet);
    return run;
  }

  it('grows for the first short peak, and lets the next load last longer than ten minutes', () => {
    const run = afterPeakOf(10 * minute);
    expect(run(12 * minute, peak)).toMatchObject({ members: 3, hold: { by: 'delay' } });
    expect(run(2 * minute, peak).members).toBe(9);
  });

  it('does not wait that long after a load that lasted', () => {
    expect(afterPeakOf(30 * minute)(5 * minute, peak).members).toBe(9);
  });

  it('expects short peaks for three days after the last one', { tags: 'thorough' }, () => {
    const run = afterPeakOf(10 * minute);
    const sizes = [2, 2, 3.1].map((days) => (run(days * day, quiet), run(10 * minute, peak).members));
    expect(sizes).toEqual([3, 3, 9]);
  });

  it('does not wait that long for a load that keeps rising', () => {
    const run = afterPeakOf(10 * minute);
    const sizes = Array.from({ length: 11 }, (_, at) => run(minute, nodesIn('abc', { load: 1 + at / 10 })).members);
    expect(Math.max(...sizes)).toBeGreaterThan(3);
  });

  it.each<[string, Cluster, Partial<Situation>]>([
    ['load', { gb: 1, load: 3 }, { down: 1 }],
    ['load', { gb: 1, load: 3 }, { waitingFor: 'a node is silent' }],
    ['bearable load', { load: 4 }, { down: 1 }],
    ['data', { gb: 1500 }, { waitingFor: 'a node is silent' }],
  ])('follows the %s while a node crashes again and again: %j, %j', (_, cluster, away) => {
    const run = watch();
    const loads = nodesIn('abcabc', cluster);
    const sizes = Array.from({ length: 50 }, () => (run(10, loads.slice(1), away), run(10, loads).members));
    expect(sizes.at(-1)).toBeGreaterThan(6);
  });

  it('takes neither the data of a crashing node nor the load during a long absence for a reason to grow', () => {
    const [crashing, rebooting] = [watch(), watch()];
    const loads = nodesIn('abcabc', { gb: 1300 });
    const sizes = Array.from({ length: 20 }, () => [crashing(10, loads), crashing(10, loads.slice(1), { down: 1 })]);
    expect(new Set(sizes.flat().map(({ members }) => members))).toEqual(new Set([6]));
    rebooting(minute, loads);
    const starved = loads.slice(1).map((load) => ({ ...load, overloaded: 1 }));
    rebooting(5 * minute, starved, { down: 1, waitingFor: 'maintenance' });
    expect(rebooting(10, loads).members).toBe(6);
  });

  it('replaces a node with big data only after a long absence', () => {
    const run = watch();
    expect(run(10 * minute, nodesIn('ab'), { down: 1 })).toMatchObject({ members: 3, hold: { by: 'delay' } });
    expect(run(21 * minute, nodesIn('ab'), { down: 1 })).toMatchObject({ members: 4, rule: 'bounds' });
    expect(watch()(70, nodesIn('ab', { gb: 1 }), { down: 1 }).members).toBe(4);
  });

  it('says whether the minimum or the replication factor holds the size', () => {
    expect(watch()(70, nodesIn('abc')).hold?.because).toBe('the minimum is 3 nodes');
    const bounds = { minMembers: 1, maxMembers: 2 };
    expect(watch()(70, nodesIn('abc'), { bounds }).hold?.because).toBe('a key needs 3 replicas');
  });
});

describe('during a move', () => {
  const moving = { isMoving: true };

  it('cancels an automatic leave when the load returns, and wants a server beside a manual one', () => {
    const during = (leaving: MemberLoad['leaving'], load: number) =>
      watch()(70, withLast(nodesIn('abcabc', { load }), { leaving }), moving);
    expect(during('automatic', 0.5)).toMatchObject({ members: 5, rule: 'waits', because: 'node-6 leaves' });
    expect(during('automatic', 2)).toMatchObject({ members: 6, cancelLeaves: ['node-6'] });
    expect(during('manual', 5.5)).toSatisfy(({ members, cancelLeaves }: Decision) => members > 6 && !cancelLeaves);
  });

  it('cancels a leave for a higher minimum, but not while it must wait', () => {
    const loads = withLast(nodesIn('abca'), { leaving: 'automatic' });
    const raised = { ...moving, bounds: { minMembers: 6, maxMembers: 9 } };
    expect(watch()(1, loads, raised)).toMatchObject({ members: 6, cancelLeaves: ['node-4'] });
    expect(watch()(1, loads, { ...raised, waitingFor: 'a pause' })).toEqual({
      members: 3,
      rule: 'waits',
      because: 'a pause',
      floor: [],
    });
  });

  it('counts the servers that are starting, and wants more if the load rises', () => {
    const run = watch({ outAfterMs: 60_000 });
    expect(run(5 * minute, nodesIn('abc', { load: 1.5 }), { starting: 3 }).members).toBe(6);
    expect(run(70, nodesIn('abc', { load: 2.4 }), { starting: 3 }).members).toBe(9);
    expect(run(1, nodesIn('abc'), { starting: 6, bounds: { minMembers: 3, maxMembers: 4 } }).members).toBe(4);
  });

  it('withdraws the wish for servers that have not come, five minutes after the load, down to the minimum', () => {
    const run = watch();
    const late = { starting: 6 };
    expect(run(hour, nodesIn('abc', { load: 2 }), late).members).toBe(9);
    expect(run(5 * minute, nodesIn('abc', { load: 0.5 }), late).members).toBe(9);
    expect(run(minute, nodesIn('abc', { load: 0.5 }), late)).toMatchObject({ members: 3, rule: 'spare' });
    expect(run(10, nodesIn('abc'), { ...late, bounds: { minMembers: 5, maxMembers: 9 } }).members).toBe(5);
  });

  it('takes neither the work of the move nor its doubled data for load', () => {
    const run = watch();
    const calm = nodesIn('abcabc', { load: 0.5 });
    run(2 * minute, calm);
    const busy = calm.map((load) => ({ ...load, loop: 0.9, diskLoad: 1, disk: 0.8 }));
    expect(run(20 * minute, withLast(busy, { leaving: 'automatic' }), moving).members).toBe(5);
  });
});

describe('shrinking', () => {
  it('waits for twice the time of a move, once for several leaves', () => {
    const run = watch();
    const { hold } = run(minute, nodesIn('abcabc', { gb: 50 }));
    expect(hold).toEqual({
      by: 'delay',
      because: '5 nodes must be enough for 28 min before a node is removed',
      forMs: 1_620_000,
    });
    expect(run(26 * minute, nodesIn('abcabc', { gb: 50 })).members).toBe(6);
    expect(run(minute, nodesIn('abcabc', { gb: 50 })).members).toBe(5);
    expect(run(6 * minute, nodesIn('abcab', { gb: 50 })).members).toBe(4);
  });

  it('waits anew after a short peak that fewer nodes would have grown for', () => {
    const run = watch();
    run(25 * minute, nodesIn('abcabc', { gb: 50 }));
    run(minute, nodesIn('abcabc', { gb: 50, load: 1.7 }));
    expect(run(25 * minute, nodesIn('abcabc', { gb: 50 })).members).toBe(6);
    expect(run(4 * minute, nodesIn('abcabc', { gb: 50 })).members).toBe(5);
  });

  it('keeps the size that would have survived a peak for three days, also in another instance', () => {
    const { floor } = watch()(70, nodesIn('abcabcabc', { gb: 20, load: 4 }), { wallMs: 1000 * day });
    expect(floor).toEqual([{ members: 6, untilMs: 4000 * day }]);
    const later = (days: number, racks: string, options = {}) =>
      watch(options)(15 * minute, nodesIn(racks, { gb: 20 }), { floor, wallMs: (1 + days) * day * 1000 });
    expect(later(2, 'abcabca').members).toBe(6);
    expect(later(2, 'abcabc')).toMatchObject({ members: 6, hold: { by: 'floor', forMs: 1000 * day } });
    expect(later(2, 'abc').members).toBe(3);
    expect(later(3, 'abcabc')).toMatchObject({ members: 5, floor: [] });
    expect(later(2, 'abcabc', quick).members).toBe(5);
  });

  it('lets a node leave below the floor if it relieves nobody', () => {
    const floor = [{ members: 12, untilMs: 1000 * day }];
    const sizes = ['abcaa', 'abcabc'].map((racks) => watch()(hour, nodesIn(racks, { gb: 20 }), { floor }).members);
    expect(sizes).toEqual([4, 6]);
  });

  it('forgets its floor when the version changes', () => {
    const run = watch();
    run(70, nodesIn('abcabc', { gb: 20, load: 4 }));
    expect(run(hour, nodesIn('abcabc', { gb: 20 })).hold?.by).toBe('floor');
    expect(run(10, nodesIn('abcabc', { gb: 20 }), { floorVersion: 7 })).toMatchObject({ members: 5, floor: [] });
  });

  it('keeps no floor for small data or for a hot key', () => {
    expect(watch()(70, nodesIn('abcabc', { gb: 1, load: 4 })).floor).toEqual([]);
    const hot = nodesIn('abcabc').map((load, at) => ({ ...load, loop: at < 3 ? 1 : 0.1 }));
    expect(watch()(70, hot, { hotSpot: { name: 'one key', share: 0.9 } })).toMatchObject({ rule: 'hot', floor: [] });
  });

  it('leaves the floor as it is under a steady load, and shortens one from a wrong clock', () => {
    const run = watch();
    const loads = nodesIn('abcabc', { load: 4 });
    const { floor } = run(70, loads);
    expect(run(10 * minute, loads, { floor }).floor).toBe(floor);
    const wrong = [{ members: 9, untilMs: 1e15 }];
    expect(run(1, loads, { floor: wrong }).floor).toEqual([{ members: 9, untilMs: 78_000 * hour }]);
  });
});

describe('in two data centres', () => {
  const at = (dataCentre: string, loads: MemberLoad[]) =>
    loads.map((load) => ({ ...load, dataCentre, name: `${dataCentre}-${load.name}` }));
  const centres = (starting = 0) => [
    { name: 'berlin', copies: 3 },
    { name: 'paris', copies: 3, starting },
  ];

  it('each has its own placement and floor', () => {
    const loads = [...at('berlin', nodesIn('abcabc', { gb: 870 })), ...at('paris', nodesIn('abcabc', { load: 5 }))];
    expect(watch({ maxMembers: 21 })(70, loads, { dataCentres: centres() })).toMatchObject({
      members: 21,
      needed: 24,
      dataCentres: ['paris'],
      floor: [{ dataCentre: 'paris', members: 9 }],
    });
  });

  it('a leave is cancelled only where the load is', () => {
    const leaving = (load: number) => withLast(nodesIn('abca', { load }), { leaving: 'automatic' });
    const loads = [...at('berlin', leaving(0)), ...at('paris', leaving(1.5))];
    expect(watch()(70, loads, { dataCentres: centres(), isMoving: true }).cancelLeaves).toEqual(['paris-node-4']);
  });

  it('a rack is named with its data centre, and servers that have not come are withdrawn', () => {
    const run = watch();
    const loads = (load: number) => [...at('berlin', nodesIn('abc')), ...at('paris', nodesIn('abcab', { load }))];
    const late = { dataCentres: centres(1), starting: 1 };
    expect(run(70, loads(1.5), late)).toMatchObject({ members: 9, dataCentres: ['paris'], racks: ['c'] });
    expect(run(7 * minute, loads(0), late)).toMatchObject({ members: 8, rule: 'spare' });
  });

  it('the decision names the one whose servers are starting until they have joined', () => {
    const loads = [...at('berlin', nodesIn('abc', { load: 3 })), ...at('paris', nodesIn('abc'))];
    const decision = watch()(70, loads, { dataCentres: centres(3), starting: 3 });
    expect(decision).toMatchObject({ members: 9, dataCentres: ['paris'] });
  });
});

it.each([
  [{ bounds: { minMembers: 4, maxMembers: 3 } }, 'whole numbers'],
  [{ moveBytesPerSecond: 0 }, 'moveBytesPerSecond must be above 0'],
  [{ loads: withLast(nodesIn('abc'), { weight: 0 }) }, 'a weight must be'],
])('refuses a situation that cannot work (%#)', (more, message) => {
  expect(() => watch()(1, nodesIn('abc'), more)).toThrow(message);
});
