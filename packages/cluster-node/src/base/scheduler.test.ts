import { describe, expect, it } from 'vitest';
import { VirtualTime } from '../testing/virtual-time.ts';
import { type Priority, Scheduler } from './scheduler.ts';
import { TimeSlices } from './time-slices.ts';

/** A thread on which requests take `requestShare` of the time, and steps in progress take the rest. */
class Thread {
  requestShare = 0;
  /** The milliseconds in which a step of each priority was in progress. */
  readonly stepMs = { recovery: 0, maintenance: 0 };
  readonly time = new VirtualTime();
  readonly scheduler;
  #busyMs = 0;
  #working = 0;

  constructor() {
    const clock = { wallMs: () => 0, monotonicMs: () => this.time.monotonicMs(), busyMs: () => this.#busyMs };
    const slices = new TimeSlices({ clock, ready: () => true, timers: this.time });
    this.scheduler = new Scheduler({ clock, slices, timers: this.time });
  }

  /** Runs one step after the other for ever. */
  async keepWorking(priority: Priority, { ms = 5, usesCpu = true } = {}) {
    const step = async () => {
      this.#working += Number(usesCpu);
      await new Promise<void>((resume) => this.time.set(ms, resume));
      this.#working -= Number(usesCpu);
      this.stepMs[priority] += ms;
    };
    for (;;) await this.scheduler.run(priority, step);
  }

  async elapse(ms: number) {
    for (let passed = 0; passed < ms; passed += 1) {
      for (let jobs = 0; jobs < 16; jobs += 1) await Promise.resolve();
      this.#busyMs += this.#working > 0 ? 1 : this.requestShare;
      this.time.advance(1);
    }
  }
}

describe('Scheduler', () => {
  it.each(['recovery', 'maintenance'] as const)('gives %s most of the time of an idle thread', async (priority) => {
    const thread = new Thread();
    void thread.keepWorking(priority);
    await thread.elapse(2000);
    expect(thread.stepMs[priority]).toBeGreaterThan(1600);
  });

  it.each(['recovery', 'maintenance'] as const)('shares a saturated thread evenly with %s', async (priority) => {
    const thread = new Thread();
    thread.requestShare = 1;
    void thread.keepWorking(priority);
    await thread.elapse(2000);
    expect(thread.stepMs[priority] / 2000).toBeCloseTo(0.5, 1);
  });

  it('does not charge for the time in which a step waits for the disk while the thread is idle', async () => {
    const thread = new Thread();
    thread.requestShare = 0.5;
    void thread.keepWorking('recovery', { ms: 100, usesCpu: false });
    await thread.elapse(2001);
    expect(thread.stepMs.recovery).toBe(2000);
  });

  it('runs recovery before maintenance, which still gets a step a second', async () => {
    const thread = new Thread();
    thread.requestShare = 1;
    void thread.keepWorking('recovery', { ms: 30 });
    await thread.elapse(100);
    void thread.keepWorking('maintenance');
    await thread.elapse(4500);
    expect(thread.stepMs.maintenance).toBe(4 * 5);
    expect(thread.stepMs.recovery).toBeGreaterThan(2000);
  });

  it('saves no credit for a long burst while it has no work', async () => {
    const thread = new Thread();
    await thread.elapse(2000);
    thread.requestShare = 1;
    void thread.keepWorking('recovery');
    await thread.elapse(200);
    expect(thread.stepMs.recovery).toBeLessThanOrEqual(115);
  });

  it('starts other steps while one hangs', async () => {
    const thread = new Thread();
    thread.requestShare = 1;
    void thread.scheduler.run('recovery', () => new Promise(() => undefined));
    await thread.elapse(100);
    void thread.keepWorking('recovery');
    await thread.elapse(2500);
    expect(thread.stepMs.recovery).toBe(2 * 5);
  });

  it('passes on the error of a step, and no longer charges for that step', async () => {
    const thread = new Thread();
    thread.requestShare = 1;
    await expect(thread.scheduler.run('recovery', () => Promise.reject(new Error('failed')))).rejects.toThrow('failed');
    void thread.keepWorking('recovery');
    await thread.elapse(1000);
    expect(thread.stepMs.recovery).toBeGreaterThan(450);
  });
});
