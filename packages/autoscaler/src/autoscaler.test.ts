import { describe, expect, it } from 'vitest';
import { Autoscaler, type AutoscalerConfig, type Decision, type MemberLoad, type Situation } from './index.ts';

const hour = 3600;
const idle: MemberLoad = { operations: 0, loop: 0, disk: 0, latencyMs: 0 };

/** A pseudo-random sequence in [0, 1) (xorshift32, Marsaglia 2003). */
function drawing(seed: number): () => number {
  let state = seed;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
}

/** A cluster that becomes as large as is decided, which takes a while. */
class Cluster {
  /** When it began to change, in seconds, and to how many members. */
  readonly changes: [second: number, members: number][] = [];
  members: number;
  last: Decision | undefined;
  readonly #autoscaler: Autoscaler;
  #second = 0;
  #movesUntil = 0;

  constructor(members: number, options: AutoscalerConfig) {
    this.members = members;
    this.#autoscaler = new Autoscaler(options);
  }

  /** @param loadOf the load of the whole cluster in a second; its latency is that of each member */
  run(seconds: number, loadOf: (second: number) => Partial<MemberLoad>, more: Partial<Situation> = {}): Decision {
    for (const end = this.#second + seconds; this.#second < end; this.#second += 1) {
      const load = { ...idle, ...loadOf(this.#second) };
      const part = (value: number): number => value / this.members;
      const { operations, loop, disk, latencyMs } = load;
      const each = { operations: part(operations), loop: part(loop), disk: part(disk), latencyMs };
      const waitingFor = this.#second < this.#movesUntil ? 'copies move' : undefined;
      const loads = Array.from({ length: this.members }, () => each);
      this.last = this.#autoscaler.decide({ nowMs: this.#second * 1000, loads, waitingFor, ...more });
      if (this.last.members === this.members) continue;
      this.changes.push([this.#second, this.last.members]);
      this.members = this.last.members;
      this.#movesUntil = this.#second + 120;
    }
    return this.last as Decision;
  }

  get sizes(): number[] {
    return this.changes.map(([, members]) => members);
  }
}

const bounds = { minMembers: 3, maxMembers: 6, operations: 300 };

describe('over time', () => {
  it.each([1, 2, 3])(
    'follows 20 hours of noisy load only where it really changes (%i)',
    { tags: 'thorough' },
    (seed) => {
      const draw = drawing(seed);
      const levels = [600, 1300, 600, 1000, 2600];
      const cluster = new Cluster(3, bounds);
      let burstUntil = 0;
      let pauseUntil = 0;
      cluster.run(20 * hour, (second) => {
        // About every ten minutes a burst of half a minute, and every hour clients that stop for a minute.
        if (draw() < 1 / 600 && second > burstUntil + 60) burstUntil = second + 30 * draw();
        if (draw() < 1 / 3600) pauseUntil = second + 60;
        const noise = 0.5 + draw() + (second < burstUntil ? 1.5 : 0);
        return { operations: second < pauseUntil ? 0 : levels[Math.floor(second / (4 * hour))]! * noise };
      });
      expect(cluster.sizes).toEqual([5, 4, 3, 4, 6]);
      const afterwards = cluster.changes.map(([second]) => second % (4 * hour));
      expect(Math.max(...afterwards)).toBeLessThan(hour / 2);
    },
  );

  it('answers a lasting rise within two minutes with all members that it needs, and a fall later, one by one', () => {
    const cluster = new Cluster(3, bounds);
    cluster.run(600, () => ({ operations: 600 }));
    cluster.run(600, () => ({ operations: 1300 }));
    cluster.run(3600, () => ({ operations: 600 }));
    const [[out = 0] = [], [first = 0] = [], [second = 0] = []] = cluster.changes;
    expect(cluster.sizes).toEqual([5, 4, 3]);
    expect(out - 600).toBeLessThan(120);
    expect(first - 1200).toBeGreaterThan(260);
    expect(second - first).toBeGreaterThan(260);
  });
});

it('does not go to and fro where the load is at the edge', () => {
  const autoscaler = new Autoscaler(bounds);
  const answers: number[] = [];
  for (let second = 0; second < 2 * hour; second += 1) {
    // In three or four of thirty slots too much for three members.
    const isBusy = [0, 8].includes(Math.floor(second / 10) % 17);
    const loads = Array.from({ length: 4 }, () => ({ ...idle, operations: isBusy ? 200 : 100 }));
    const { members } = autoscaler.decide({ nowMs: second * 1000, loads });
    if (members !== answers.at(-1)) answers.push(members);
  }
  expect(answers).toEqual([4, 3]);
});

describe('is held back', () => {
  it('while a member is down or copies move, and measures anew afterwards', () => {
    const cluster = new Cluster(3, bounds);
    const busy = () => ({ operations: 1300 });
    const held = cluster.run(600, busy, { waitingFor: 'node-2 is down' });
    expect(held).toEqual({ members: 3, rule: 'waits', because: 'node-2 is down' });
    cluster.run(50, busy);
    expect(cluster.sizes).toEqual([]);
    cluster.run(50, busy);
    expect(cluster.sizes).toEqual([5]);
  });

  it('by its bounds, and by the copies that there have to be', () => {
    const quiet = new Cluster(6, { ...bounds, minMembers: 1 });
    quiet.run(2 * hour, () => ({ operations: 10 }), { copies: 5 });
    expect(quiet.sizes).toEqual([5]);
    const full = new Cluster(6, bounds);
    expect(full.run(hour, () => ({ operations: 9000 }))).toEqual({
      members: 6,
      rule: 'bounds',
      because: '1500 operations a second for each node, above the target of 300 for 60 s, but the maximum is 6 nodes',
    });
    const small = new Cluster(1, bounds);
    expect(small.run(1, () => idle)).toMatchObject({ members: 3, rule: 'bounds' });
  });

  it('by the members that the cluster can still take', () => {
    const busy = () => ({ operations: 9000 });
    const full = new Cluster(4, bounds);
    expect(full.run(hour, busy, { vacancies: 0 })).toMatchObject({ members: 4, rule: 'bounds' });
    expect(full.last?.because).toMatch(/above the target .*, but the cluster can take no more nodes$/);
    const nearlyFull = new Cluster(4, bounds);
    nearlyFull.run(100, busy, { vacancies: 1 });
    expect(nearlyFull.members).toBe(5);
    expect(new Cluster(2, bounds).run(1, () => idle, { vacancies: 0 }).members).toBe(2);
  });

  it('by any measure that the members left would have too much of', { tags: 'thorough' }, () => {
    const cluster = new Cluster(4, { ...bounds, latencyMs: 50 });
    cluster.run(hour, () => ({ disk: 2 }));
    cluster.run(hour, () => ({ loop: 1.6 }));
    cluster.run(hour, () => ({ operations: 800 }));
    cluster.run(hour, () => ({ latencyMs: 40 }));
    expect(cluster.sizes).toEqual([]);
    cluster.run(hour, () => ({ disk: 1.6, loop: 1.4, operations: 700, latencyMs: 20 }));
    expect(cluster.sizes).toEqual([3]);
  });
});

it('removes no member if `inAfterMs` is infinite, and is as quick after days as at first', { tags: 'thorough' }, () => {
  const autoscaler = new Autoscaler({ ...bounds, inAfterMs: Infinity });
  const loads = Array.from({ length: 4 }, () => idle);
  let decision: Decision | undefined;
  for (let slot = 0; slot < 100_000; slot += 1) decision = autoscaler.decide({ nowMs: slot * 10_000, loads });
  expect(decision).toMatchObject({ members: 4, rule: 'steady' });
});

describe('explains', () => {
  const options = { ...bounds, latencyMs: 50 };

  it.each([
    ['operations', { operations: 1300 }, 5, '433 operations a second for each node, above the target of 300 for 60 s'],
    ['loop', { loop: 2.4 }, 4, 'event loops at work 80 % of the time, above the target of 60 % for 60 s'],
    ['disk', { disk: 2.2 }, 4, 'disks 73 % full, above the target of 70 % for 60 s'],
    ['latencyMs', { latencyMs: 200 }, 4, 'a p99 read latency of 200 ms, above the target of 50 ms for 60 s'],
  ])('why members are added: %s', (rule, load, members, because) => {
    const autoscaler = new Autoscaler(options);
    const part = Object.fromEntries(
      Object.entries(load).map(([name, value]) => [name, name === 'latencyMs' ? value : value / 3]),
    );
    const loads = Array.from({ length: 3 }, () => ({ ...idle, ...part }));
    let decision: Decision | undefined;
    for (let second = 0; second <= 60; second += 1) decision = autoscaler.decide({ nowMs: second * 1000, loads });
    expect(decision).toEqual({ members, rule, because });
  });

  it('why one is removed, and why nothing happens', () => {
    const autoscaler = new Autoscaler(options);
    const loads = Array.from({ length: 4 }, () => ({ ...idle, operations: 150 }));
    const decisions = Array.from({ length: 301 }, (_, second) => autoscaler.decide({ nowMs: second * 1000, loads }));
    const steady = '150 operations a second for each node, within the target of 300';
    expect(decisions[299]).toEqual({ members: 4, rule: 'steady', because: steady });
    const spare = 'with only 3 nodes, the load would have stayed below 80 % of every target for 300 s';
    expect(decisions[300]).toEqual({ members: 3, rule: 'spare', because: spare });
  });
});

it.each([
  [{ minMembers: 0, maxMembers: 3 }, 'whole numbers'],
  [{ minMembers: 4, maxMembers: 3 }, 'whole numbers'],
  [{ minMembers: 1, maxMembers: 3, operations: 0 }, 'operations must be above 0'],
  [{ minMembers: 1, maxMembers: 3, outAfterMs: Number.NaN }, 'outAfterMs must be above 0'],
  [{ minMembers: 1, maxMembers: 3, outAfterMs: 600_000, inAfterMs: 300_000 }, 'at least the delay before adding'],
  [{ minMembers: 1, maxMembers: 3, loop: Infinity, disk: Infinity }, 'a finite target'],
])('refuses options that cannot work: %o', (options, message) => {
  expect(() => new Autoscaler(options)).toThrow(message);
});

it('ignores a measure without a target, even if its value is not a number', () => {
  const autoscaler = new Autoscaler(bounds);
  const loads = Array.from({ length: 4 }, () => ({ ...idle, latencyMs: Number.NaN }));
  const decisions = Array.from({ length: 301 }, (_, second) => autoscaler.decide({ nowMs: second * 1000, loads }));
  expect(decisions.at(-1)).toMatchObject({ members: 3, rule: 'spare' });
});

it('takes a target that is undefined for one that is not given', () => {
  const given = { minMembers: 1, maxMembers: 2, loop: undefined } as never;
  const loads = [{ operations: 1, loop: 0.1, disk: 0.1, latencyMs: 1 }];
  expect(new Autoscaler(given).decide({ nowMs: 0, loads })).toMatchObject({ members: 1 });
});
